#!/bin/sh
# Fills a folder with all files of the image: the executable, journalctl and their libraries, no shell.
# Time zones and the certificates of authorities are inside the executable.
set -eu
source=$(dirname "$0")
root=$1

install -D -m 755 "$source/lokits" "$root/usr/bin/lokits"
install -D -m 644 -t "$root/usr/share/doc/lokits" "$source/LICENSE" "$source/NOTICES"
# Fails here, and not in a container, for the executable of another processor.
libraries=$(ldd "$root/usr/bin/lokits")
if journalctl=$(command -v journalctl); then
  install -m 755 "$journalctl" "$root/usr/bin/journalctl"
  libraries="$libraries $(ldd "$journalctl")"
fi
for library in $(echo "$libraries" | grep -o '/[^ ]*'); do
  install -D -m 755 "$library" "$root$library"
done

install -d "$root/etc" "$root/dev" "$root/proc"
install -d -m 1777 "$root/tmp"
echo 'lokits:x:10001:10001::/lokits-data:/sbin/nologin' >"$root/etc/passwd"
echo 'lokits:x:10001:' >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
# A new volume gets the owner of the folder that it covers. The last two are where Loki's image and charts keep data.
install -d -o 10001 -g 10001 "$root/lokits-data" "$root/loki" "$root/var/loki"
