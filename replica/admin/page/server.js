// Requests to the handler that serves the page.

import {ask} from './dom.js';

// The token stays in this variable. In the browser's storage, the program's other pages could read it.
let token = '';

// useToken sets the token. It drops what may come along when one is copied from a file.
export function useToken(text) {
  const bare = text.trim().replace(/^[“‘](.*)[”’]$/, '$1');
  const odd = /[^ -~]/u.exec(bare);
  if (odd) throw new Error(`character ${odd.index + 1} of the token is invisible, or not ASCII`);
  token = bare;
}

export const hasToken = () => token !== '';

// chosenGroup returns the number of the group that the page shows, as text, or null.
export const chosenGroup = () => /^#group=(\d+)$/.exec(location.hash)?.[1] ?? null;

// call sends a request for a group, or for none, and returns the JSON of the answer.
export async function call(method, route, {body, parameters = {}, signal, group = chosenGroup()} = {}) {
  const query = new URLSearchParams(group === null ? parameters : {...parameters, group});
  const headers = token === '' ? {} : {Authorization: `Bearer ${token}`};
  return (await ask(method, `${route}?${query}`, body && JSON.stringify(body), headers, signal)).json();
}
