// Who is signed in. The secret is used once, to derive the signing keys for today and tomorrow.
// Those are kept in the tab's sessionStorage, so that a reload does not sign the user out.
import { signingKey, timestamp } from './sigv4.js';

const DAY_MS = 86400000;
const STORAGE_NAME = 'gfs-console';

/**
 * What the gateway says about the key. It only decides what the console offers.
 * @typedef {{user: string, isAdmin: boolean, bucket: string, prefix: string}} Identity
 */
/**
 * @typedef {object} Session
 * @property {Identity} [identity]
 * @property {string} accessKey
 * @property {string} token
 * @property {string} logoutUrl Ends the provider's own session; may be empty.
 * @property {Record<string, number[]>} keys By day.
 */

/** @type {Session | null} */
let session = null;
let skewMs = 0;

/**
 * A browser may deny storage; the session then ends with the page.
 * @param {() => void} use
 */
function withStorage(use) {
  try {
    use();
  } catch (error) {
    console.warn(error);
  }
}

withStorage(() => (session = JSON.parse(sessionStorage.getItem(STORAGE_NAME) || 'null')));

/** The gateway's time. */
export const now = () => Date.now() + skewMs;

/**
 * Lets signatures work although this computer's clock is wrong.
 * @param {string | null} date
 */
export function setClock(date) {
  const ms = Date.parse(date || '');
  skewMs = Number.isNaN(ms) ? skewMs : ms - Date.now();
}

/** @param {string} accessKey @param {string} secret @param {string} token */
export function begin(accessKey, secret, token, logoutUrl = '') {
  const times = [now(), now() + DAY_MS].map(timestamp);
  const keys = times.map((time) => [time.slice(0, 8), [...signingKey(secret, time)]]);
  session = { accessKey, token, logoutUrl, keys: Object.fromEntries(keys) };
}

/**
 * Call it once the gateway has accepted the key.
 * @param {Identity} accepted
 */
export function keep(accepted) {
  session = session && { ...session, identity: accepted };
  withStorage(() => sessionStorage.setItem(STORAGE_NAME, JSON.stringify(session)));
}

/** @returns {Identity} */
export const identity = () =>
  (session && session.identity) || { user: '', isAdmin: false, bucket: '', prefix: '' };

export const logoutUrl = () => (session && session.logoutUrl) || '';

export function end() {
  session = null;
  withStorage(() => sessionStorage.removeItem(STORAGE_NAME));
}

/** @returns {import('./sigv4.js').Signer | null} Null: nobody is signed in any more. */
export function signer() {
  const time = timestamp(now());
  const key = session && session.keys[time.slice(0, 8)];
  if (!session || !key) {
    return null;
  }
  return { accessKey: session.accessKey, token: session.token, time, key: Uint8Array.from(key) };
}
