/** From the body of a push over OTLP/HTTP to streams. */
import type { Steps } from "../../lib/concurrency/steps.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { decompressBody, type OpenBody, type PushBody } from "./body.ts";
import { otlpJsonSteps } from "./otlp-json.ts";
import { otlpProtoSteps } from "./otlp-proto.ts";
import type { OtlpStreams } from "./otlp-streams.ts";

/** Decompresses the body, and gives the steps that read it. Both throw BadRequest on what is no such push, LimitExceeded (413) on what is larger than `sizeMax` bytes. */
export async function openOtlpBody(
  body: PushBody,
  into: OtlpStreams,
  codecs: Codecs,
  sizeMax: number,
): Promise<OpenBody<void>> {
  const decode = decoderOf(body.contentType);
  const bytes = await unpack(body, codecs, sizeMax);
  return { size: bytes.length, steps: decode(bytes, into) };
}

function decoderOf(contentType: string): (bytes: Uint8Array, into: OtlpStreams) => Steps {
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

async function unpack(body: PushBody, codecs: Codecs, sizeMax: number): Promise<Uint8Array> {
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
