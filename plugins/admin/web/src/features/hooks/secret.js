// The secrets that sign messages, as Standard Webhooks define them.
const bytes = 32;

/** Returns a new secret. It is made in the browser, so the server never has to show it. */
export function newSecret() {
  const random = crypto.getRandomValues(new Uint8Array(bytes));
  return `whsec_${btoa(String.fromCharCode(...random))}`;
}
