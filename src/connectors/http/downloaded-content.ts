/**
 * Applies the `Content-Type` of a download. Servers often send a default instead of the truth: PHP labels any output
 * `text/html`, and many servers add `charset=ISO-8859-1` or `charset=utf-8` to any text. So a label is checked against
 * the bytes.
 */
import type { SourceSpec } from '../../job/index.ts';
import { compressionOf, encodingOf, isPlainAscii } from '../../records/index.ts';
import type { DownloadReader } from '../capabilities/files.ts';
import type { CheckContext } from '../connector.ts';
import { failed } from '../external/errors.ts';
import { isParquet } from '../parquet/parquet-text.ts';
import { encodingNamed, isJsonType, type MediaType, resemblesAscii } from './media-type.ts';
import type { HttpSourceOptions } from './options.ts';

const HEAD_BYTES = 1024;
const SAMPLE_BYTES = 64 * 1024;
const MARKUP_TYPE = /^(?:text\/html|(?:text|application)\/(?:[\w.-]+\+)?xml)$/;
const HTML_START = /^<(?:!doctype\s+html|html)[\s>]/i;
const MARKUP = /^<[!?a-z]|<(?:html|body|form|script|meta|a)[\s>]/i;
const NOT_RECORDS = /^(?:multipart|image|audio|video)\//;
/** JSON at such an address is an error message. */
const TABLE_URL = /^[^?#]*\.[ct]sv(?:\.\w+)?(?:[?#]|$)/i;

type Context = CheckContext<HttpSourceOptions, SourceSpec>;

export class DownloadedContent {
  readonly #context: Context;
  readonly #type: MediaType;
  readonly #redirect: URL | null;
  readonly #takesJson: boolean;
  #head = Buffer.alloc(0);
  /** Starts with the first chunk that is not plain ASCII. */
  #sample = Buffer.alloc(0);

  /** @param redirect where the content came from, if that is another path than the one requested */
  constructor(context: Context, type: MediaType, redirect: URL | null, reader: DownloadReader) {
    this.#takesJson = reader.detectsFormat && !TABLE_URL.test(context.url);
    this.#context = context;
    this.#type = type;
    this.#redirect = redirect;
  }

  /** Passes the body on. @throws CONNECTOR_FAILED as soon as it turns out not to be what the job reads */
  async *checked(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of body) {
      if (this.#head.length < HEAD_BYTES) {
        this.#head = Buffer.concat([this.#head, chunk.subarray(0, HEAD_BYTES - this.#head.length)]);
        if (this.#head.length === HEAD_BYTES) this.#checkType();
      }
      const { length } = this.#sample;
      if (length < SAMPLE_BYTES && (length > 0 || !isPlainAscii(chunk))) {
        this.#sample = Buffer.concat([this.#sample, chunk]);
      }
      yield chunk;
    }
    if (this.#head.length < HEAD_BYTES) this.#checkType();
  }

  /** After the body: the encoding that its charset declares; null leaves it to detection. @throws CONNECTOR_FAILED */
  encoding(): string | null {
    const { charset } = this.#type;
    if (charset === null || this.#context.spec.encoding !== 'auto') return null;
    if (isParquet(this.#head)) return null;
    const declared = encodingNamed(charset);
    if (declared === 'utf-8' || (declared !== null && hasByteOrderMark(this.#head))) return null;
    if (declared !== null && declared !== 'windows-1252') return declared;
    if (compressionOf(this.#head, true) !== 'none') return null;
    const shown = encodingOf(this.#sample, this.#sample.length < SAMPLE_BYTES);
    if (shown?.startsWith('utf-') && !resemblesAscii(charset)) return null;
    if (declared !== null) return declared;
    const remedy = 'set `encoding` on the source, or convert the file to UTF-8';
    throw failed(this.#context, `its charset ${charset} is not supported; ${remedy}`);
  }

  #checkType(): void {
    const { spec, options, url, note } = this.#context;
    const { essence } = this.#type;
    const accepted = Object.entries(options.headers).find(([name]) => /^accept$/i.test(name))?.[1];
    const isAskedFor = essence !== '' && String(accepted).toLowerCase().includes(essence);
    const kind = isAskedFor || spec.encoding === 'bytes' ? null : this.#otherKind();
    if (kind === null) return;
    const redirect = this.#redirect;
    if (spec.format === 'lines' && redirect === null) {
      note(`${url} is ${kind}, and is read line by line`);
      return;
    }
    // The path of a redirect may be signed.
    const how =
      redirect === null
        ? 'it sent'
        : `it redirects to another path on ${redirect.host}, which sent`;
    const wanted = spec.format === 'lines' ? '' : ` instead of ${spec.format.toUpperCase()}`;
    const override = essence === '' ? '' : `, or set headers.Accept=${essence} to read it anyway`;
    const remedy = `check the URL and whether it needs a sign-in${override}`;
    throw failed(this.#context, `${how} ${kind}${wanted}; ${remedy}`);
  }

  /** What the content is, if it is not records in the source's format. */
  #otherKind(): string | null {
    const { essence } = this.#type;
    const { format } = this.#context.spec;
    const start = this.#head.toString().trimStart();
    const isMarkupType = MARKUP_TYPE.test(essence);
    if (HTML_START.test(start)) return 'a web page';
    if (NOT_RECORDS.test(essence)) return essence;
    const isJson = /^[[{]/.test(start);
    if (isMarkupType && !isJson && MARKUP.test(start.split('\n', 1)[0])) {
      if (essence.includes('html')) return 'a web page';
      return format === 'lines' ? null : 'XML';
    }
    const needsTable = (format === 'csv' || format === 'tsv') && !this.#takesJson;
    return isJson && isJsonType(this.#type) && needsTable ? 'JSON' : null;
  }
}

function hasByteOrderMark(head: Buffer): boolean {
  return /^(?:efbbbf|fffe|feff)/.test(head.toString('hex', 0, 3));
}
