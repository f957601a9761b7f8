// What a user has as a second factor.
import { createHmac } from "node:crypto";

/** Returns the code that an app shows for a secret (RFC 6238), so many steps from now. */
export function codeOf(secret, later = 0) {
  const bits = Array.from(secret, (letter) => "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(letter).toString(2).padStart(5, "0")).join("");
  const step = Buffer.alloc(8);
  step.writeUInt32BE(Math.floor(Date.now() / 30_000) + later, 4);
  const sum = createHmac("sha1", Buffer.from(bits.match(/.{8}/g).map((byte) => parseInt(byte, 2)))).update(step).digest();
  return `${(sum.readUInt32BE(sum[19] & 15) & 0x7fffffff) % 1e6}`.padStart(6, "0");
}

/** Gives a page of Chromium a device for passkeys. */
export async function addAuthenticator(page) {
  const tools = await page.context().newCDPSession(page);
  const abilities = { hasResidentKey: true, hasUserVerification: true, isUserVerified: true };
  await tools.send("WebAuthn.enable");
  await tools.send("WebAuthn.addVirtualAuthenticator", { options: { protocol: "ctap2", transport: "internal", ...abilities } });
}
