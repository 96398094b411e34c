// Sends signed requests to the gateway. It uses XMLHttpRequest, which reports the progress of an
// upload, and parses XML without an exception from the page's Trusted Types policy.
import * as session from './session.js';
import { hex, sha256 } from './sha256.js';
import { UNSIGNED_PAYLOAD, encode, queryString, signHeaders, signQuery } from './sigv4.js';
import * as xml from './xml.js';

/** @typedef {import('./sigv4.js').Fields} Fields */
/**
 * @typedef {object} Request
 * @property {string} [bucket]
 * @property {string} [key]
 * @property {Fields} [query]
 * @property {Fields} [headers] With names in lower case.
 * @property {string | Blob} [body]
 * @property {boolean} [isUnsigned]
 * @property {AbortSignal} [signal]
 * @property {(sentBytes: number) => void} [onProgress]
 */

/** With the path that a proxy removes, which is therefore not signed. */
export const ENDPOINT = new URL('..', location.href).href.slice(0, -1);

/** The key no longer works. */
export const SIGNED_OUT = ['InvalidAccessKeyId', 'ExpiredToken', 'InvalidToken', 'SessionEnded'];

/**
 * For a response without a body, such as that of HEAD.
 * @type {Record<number, string[]>}
 */
const STATUS_ERRORS = {
  0: ['NetworkError', 'The gateway cannot be reached, or it closed the connection.'],
  403: ['AccessDenied', 'This key does not have permission.'],
  404: ['NotFound', 'It does not exist.'],
  413: ['EntityTooLarge', 'A proxy in front of the gateway refuses a request of this size.'],
};

export class S3Error extends Error {
  /** @param {string} code @param {string} message @param {number} status */
  constructor(code, message, status) {
    super(message);
    this.code = code;
    this.status = status;
  }
}

/** @param {unknown} error @param {...string} codes */
export const isError = (error, ...codes) => error instanceof S3Error && codes.includes(error.code);

/**
 * A browser resolves the segments `.` and `..`, even if they are encoded, and proxies merge
 * slashes. Such a key is therefore sent with its slashes encoded, which the gateway decodes.
 * @param {Request} request
 */
function pathOf({ bucket, key }) {
  const segments = [bucket || '', ...(key ? key.split('/') : [])];
  const isFragile = /(^|\/)\.\.?(\/|$)|(^|\/)\//.test(key || '');
  return `/${segments.map(encode).join(isFragile ? '%2F' : '/')}`;
}

/** @param {string} method @param {Request} request */
const targetOf = (method, request) =>
  ({ method, host: location.host, path: pathOf(request), query: request.query || {} });

/** @param {string} path @param {Fields} query */
const urlOf = (path, query) => `${ENDPOINT}${path}?${queryString(query)}`.replace(/\?$/, '');

function currentSigner() {
  const signer = session.signer();
  if (!signer) {
    throw new S3Error('SessionEnded', 'The session has ended.', 403);
  }
  return signer;
}

/**
 * A URL with which anybody can GET this.
 * @param {Request} request @param {number} seconds
 */
export function presign(request, seconds) {
  const target = targetOf('GET', request);
  return urlOf(target.path, signQuery(currentSigner(), target, seconds));
}

/**
 * Not by the XML parser, since an error repeats the key, which XML may be unable to hold.
 * @param {XMLHttpRequest} response
 */
function errorOf(response) {
  const found = /<Code>(.*?)<\/Code>\s*<Message>(.*?)<\/Message>/s.exec(response.responseText);
  const [code, message] = found ? found.slice(1) : STATUS_ERRORS[response.status] ||
    ['HttpError', `The request failed with HTTP status ${response.status}.`];
  /** @type {Fields} */
  const entities = { lt: '<', gt: '>', amp: '&', quot: '"', apos: "'" };
  const plain = message.replace(/&(?:#(\w+)|(\w+));/g, (all, number, name) =>
    (number ? String.fromCodePoint(Number(`0${number}`)) : entities[name] || all));
  return new S3Error(code, plain === 'Access Denied' ? STATUS_ERRORS[403][1] : plain,
    response.status);
}

/** @param {string} method @param {Request} request @returns {Promise<XMLHttpRequest>} */
function exchange(method, request) {
  const { body = '', signal, onProgress } = request;
  const target = targetOf(method, request);
  const payloadHash = typeof body === 'string' ? hex(sha256(body)) : UNSIGNED_PAYLOAD;
  const headers = request.isUnsigned ? request.headers || {}
    : signHeaders(currentSigner(), target, request.headers || {}, payloadHash);
  const http = new XMLHttpRequest();
  http.open(method, urlOf(target.path, target.query));
  Object.entries(headers).forEach(([name, value]) => http.setRequestHeader(name, value));
  if (method === 'GET' || method === 'HEAD') {
    http.setRequestHeader('cache-control', 'no-cache');
  }
  if (onProgress) {
    http.upload.onprogress = (event) => onProgress(event.loaded);
  }
  return new Promise((resolve) => {
    const abort = () => http.abort();
    if (signal) {
      signal.addEventListener('abort', abort);
    }
    http.onloadend = () => {
      if (signal) {
        signal.removeEventListener('abort', abort);
      }
      resolve(http);
    };
    http.send(new Blob([body]));
  });
}

/**
 * Rejects with an S3Error.
 * @param {string} method @param {Request} request
 */
export async function send(method, request) {
  for (let tries = 1; ; tries++) {
    if (request.signal && request.signal.aborted) {
      throw new S3Error('Cancelled', 'Cancelled.', 0);
    }
    const response = await exchange(method, request);
    session.setClock(response.getResponseHeader('date'));
    /* A slow copy or completion reports its failure after the status 200. */
    const failedLate = method !== 'GET' &&
      /^\s*(<\?xml.*?>)?\s*<Error\b/.test(response.responseText);
    if (response.status >= 200 && response.status < 300 && !failedLate) {
      return response;
    }
    const error = errorOf(response);
    const isCancelled = request.signal && request.signal.aborted;
    if (!isCancelled && (error.code !== 'RequestTimeTooSkewed' || tries > 1)) {
      throw error;
    }
  }
}

/**
 * The root element of the response.
 * @param {string} method @param {Request} request
 */
export async function ask(method, request) {
  const { responseXML, status } = await send(method, request);
  if (!responseXML) {
    throw new S3Error('InvalidResponse', 'The response is not that of an S3 gateway.', status);
  }
  return responseXML.documentElement;
}

/**
 * A configuration of a bucket or object; null: it has none.
 * @param {Request} request
 */
export async function getConfiguration(request) {
  try {
    return await ask('GET', request);
  } catch (error) {
    if (error instanceof S3Error && /Configuration/.test(error.code) && error.status === 404) {
      return null;
    }
    throw error;
  }
}

/** @param {Request} request @param {xml.Tree} tree */
export const putConfiguration = (request, tree) =>
  send('PUT', { ...request, body: xml.write(tree) });
