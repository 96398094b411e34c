// The calls about keys and users, which are forms as in AWS's IAM and STS.
import { ask } from './client.js';

/** @param {string} action @param {Record<string, string>} parameters */
export const callIam = (action, parameters = {}, isUnsigned = false) => ask('POST', {
  isUnsigned,
  headers: { 'content-type': 'application/x-www-form-urlencoded' },
  body: String(new URLSearchParams({ Action: action, ...parameters })),
});
