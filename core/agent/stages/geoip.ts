/** The `geoip` stage: adds labels with the location of an IP address. */
import { GoError } from "../../lib/go/go-error.ts";
import { formatExtracted } from "../entry.ts";
import type { GeoLookup, SimpleStage, StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";

export const GEOIP_SCHEMA = { db: "string", source: "string", db_type: "string" } as const;

/** For each database type, the labels and their paths in a record. */
const FIELDS: Readonly<Record<string, readonly (readonly [label: string, path: string])[]>> = {
  city: [
    ["geoip_city_name", "city.names.en"],
    ["geoip_country_name", "country.names.en"],
    ["geoip_continent_name", "continent.names.en"],
    ["geoip_continent_code", "continent.code"],
    ["geoip_location_latitude", "location.latitude"],
    ["geoip_location_longitude", "location.longitude"],
    ["geoip_postal_code", "postal.code"],
    ["geoip_timezone", "location.time_zone"],
    ["geoip_subdivision_name", "subdivisions.0.names.en"],
    ["geoip_subdivision_code", "subdivisions.0.iso_code"],
  ],
  country: [
    ["geoip_country_name", "country.names.en"],
    ["geoip_country_code", "country.iso_code"],
    ["geoip_continent_name", "continent.names.en"],
    ["geoip_continent_code", "continent.code"],
  ],
  asn: [
    ["geoip_autonomous_system_number", "autonomous_system_number"],
    ["geoip_autonomous_system_organization", "autonomous_system_organization"],
  ],
};

export function geoipStage(config: YamlValue, { openGeoIpDatabase }: StageDeps): SimpleStage {
  const { db = "", source = "", db_type: type = "" } = decodeStage(config, GEOIP_SCHEMA);
  if (db === "") throw new GoError("db path cannot be empty");
  if (source === "") throw new GoError("source cannot be empty");
  const fields = Object.hasOwn(FIELDS, type) ? FIELDS[type] : undefined;
  if (fields === undefined) throw new GoError("db type should be either city or asn");
  let lookup: GeoLookup;
  try {
    lookup = openGeoIpDatabase(db);
  } catch (error) {
    throw new GoError(error instanceof Error ? error.message : String(error));
  }
  return (entry) => {
    const address = formatExtracted(entry.getExtracted(source));
    const record = address === undefined ? undefined : lookup(address);
    if (record === undefined || record === null) return true;
    for (const [label, path] of fields) {
      const value = readField(record, path);
      if (value !== "") entry.labels = entry.labels.with(label, value);
    }
    return true;
  };
}

function readField(record: unknown, path: string): string {
  let value = record;
  for (const name of path.split(".")) {
    if (typeof value !== "object" || value === null) return "";
    value = (value as Record<string, unknown>)[name];
  }
  return value === undefined || value === null ? "" : String(value);
}
