/** Decompresses an OTLP/HTTP body and picks its decoder. */
import type { Steps } from "../../lib/concurrency/steps.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { decompressBody, type OpenBody, type PushBody } from "./body.ts";
import { otlpJsonSteps } from "./otlp-json.ts";
import { otlpProtoSteps } from "./otlp-proto.ts";
import type { OtlpStreams } from "./otlp-streams.ts";

/**
 * Returns the steps that decode the body. Throws BadRequest for invalid input, and LimitExceeded
 * (413) above `sizeMax` bytes.
 */
export async function openOtlpBody(
  body: PushBody,
  builder: OtlpStreams,
  codecs: Codecs,
  sizeMax: number,
): Promise<OpenBody<void>> {
  const decode = selectDecoder(body.contentType);
  const bytes = await decompress(body, codecs, sizeMax);
  return { size: bytes.length, steps: decode(bytes, builder) };
}

function selectDecoder(contentType: string): (bytes: Uint8Array, builder: OtlpStreams) => Steps {
  const [type = ""] = contentType.split(";", 1);
  switch (type.trim().toLowerCase()) {
    case "application/x-protobuf":
      return otlpProtoSteps;
    case "application/json":
      return otlpJsonSteps;
    default:
      throw new BadRequest(`content type: ${contentType} is not supported`);
  }
}

async function decompress(body: PushBody, codecs: Codecs, sizeMax: number): Promise<Uint8Array> {
  const { bytes, contentEncoding } = body;
  switch (contentEncoding) {
    case "":
      return bytes;
    case "gzip":
    case "zstd":
    case "lz4":
      if (bytes.length === 0) throw new BadRequest("EOF");
      return await decompressBody(body, codecs, sizeMax);
    default:
      throw new BadRequest(
        `unsupported content encoding ${contentEncoding}: only gzip, lz4 and zstd are supported`,
      );
  }
}
