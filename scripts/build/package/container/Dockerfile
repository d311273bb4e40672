# Built in the folder that `npm run package -- container` makes, where the executable lies beside this file.
FROM debian:12-slim AS root
# For journalctl, with which the agent reads the journal of its node.
RUN apt-get update && apt-get install -y --no-install-recommends systemd
COPY lokits LICENSE NOTICES make-root.sh /source/
RUN sh /source/make-root.sh /image

FROM scratch
COPY --from=root /image /
# The user of Loki's image and charts, so that their volumes stay writable.
USER 10001:10001
EXPOSE 3100 9095 7946
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m CMD ["/usr/bin/lokits", "serve", "-health"]
# Charts and compose files give Loki's image nothing but flags.
ENTRYPOINT ["/usr/bin/lokits", "serve"]
CMD ["-server.http-listen-address=0.0.0.0"]
