// Shows the page that the URL names, or the form to sign in.
import { byId, fill, h, name } from './dom.js';
import { button } from './feedback.js';
import { bucketsPage } from './page_buckets.js';
import { folderPage } from './page_folder.js';
import { keysPage } from './page_keys.js';
import { objectPage } from './page_object.js';
import { settingsPage } from './page_settings.js';
import { resumeSignIn, signInPage } from './page_sign_in.js';
import { TEAM_PAGES, teamPage } from './page_teams.js';
import { trashPage } from './page_trash.js';
import { bucketHeading, here, tab } from './place.js';
import * as session from './session.js';
import { cancelUploads, isUploading } from './upload_queue.js';

/** Ends the listeners of the page that is shown. */
let leaving = new AbortController();
let isSignedIn = false;

/** @param {ReturnType<typeof here>} place @param {AbortSignal} left */
function pageAt(place, left) {
  const { view, bucket, prefix, key } = place;
  if (!bucket && Object.keys(TEAM_PAGES).includes(view)) {
    return teamPage(view);
  }
  if (!bucket) {
    return view === 'keys' ? keysPage() : bucketsPage();
  }
  const heading = bucketHeading(place);
  if (view === 'trash') {
    return [...heading, ...trashPage(bucket, prefix)];
  }
  if (view === 'settings') {
    return [...heading, ...settingsPage(bucket)];
  }
  return [...heading, ...(key ? objectPage(bucket, key) : folderPage(bucket, prefix, left))];
}

/** @param {string} reason Why the user has to sign in again. */
function show(reason = '') {
  const place = here();
  const signer = session.signer();
  const { user, isAdmin } = session.identity();
  isSignedIn = signer !== null;
  leaving.abort();
  leaving = new AbortController();
  document.querySelectorAll('dialog').forEach((dialog) => dialog.close());
  fill(byId('menu'), ...(signer ? [
    tab({}, 'Buckets', place.bucket !== '' || place.view === ''),
    ...Object.entries(TEAM_PAGES).map(
      ([view, { title }]) => isAdmin && tab({ view }, title, place.view === view)),
    isAdmin && tab({ view: 'keys' }, 'Access keys', place.view === 'keys'),
    h('span', { class: 'who', title: signer.accessKey }, name(user)),
    button('Sign out', signOut, { kind: 'quiet' }),
  ] : []));
  fill(byId('page'), ...(signer ? pageAt(place, leaving.signal) : signInPage(reason, show)));
  const heading = /** @type {HTMLElement} */ (document.querySelector('h1'));
  document.title = `${heading.textContent} · GFS console`;
  (signer ? heading : document.getElementsByTagName('input')[0]).focus();
}

async function signOut() {
  if (isUploading() && !confirm('Cancel the uploads and sign out?')) {
    return;
  }
  await cancelUploads();
  const logoutUrl = session.logoutUrl();
  session.end();
  fill(byId('notices'));
  history.replaceState(null, '', location.pathname);
  show();
  if (logoutUrl) {
    location.assign(logoutUrl);
  }
}

addEventListener('hashchange', () => show());
addEventListener('signedout', (event) => {
  if (isSignedIn) {
    session.end();
    show(`${/** @type {CustomEvent<Error>} */ (event).detail.message} Sign in again.`);
  }
});
addEventListener('beforeunload', (event) => isUploading() && event.preventDefault());
/* A file that is dropped beside a folder's page would replace the console. */
addEventListener('dragover', (event) => event.preventDefault());
addEventListener('drop', (event) => event.preventDefault());

fetch('.', { method: 'HEAD' })
  .then((response) => session.setClock(response.headers.get('date')))
  .finally(() => resumeSignIn().then(show));
