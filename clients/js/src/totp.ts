// The entry `quinto/totp`: one-time codes from an authenticator app.
import type { Password, Quinto } from "./index.js";
import { arrived, prove } from "./proof.js";

/** What an authenticator needs, in three forms. */
export interface Enrolment {
  /** For typing. */
  secret: string;
  /** For a link on the same device: `otpauth://…`. */
  uri: string;
  /** For `<img src>`. Give it a white border. */
  qrCode: string;
}

const call = async (q: Quinto, method: string, path: string, proof?: Password, data?: object) =>
  (
    await q.request<any>(
      method,
      `/totp${path}`,
      data && { data },
      proof === undefined ? {} : await prove(q, proof),
    )
  ).data;

/** Whether the user has one-time codes, and how many recovery codes are unused. */
export async function totp(q: Quinto): Promise<{ enabled: boolean; recoveryCodesLeft: number }> {
  const { enabled, recovery_codes_left } = await call(q, "GET", "");
  return { enabled, recoveryCodesLeft: recovery_codes_left };
}

/** Returns a new secret. Nothing changes until `confirmTOTP`. 409: the user has one already. */
export async function beginTOTP(q: Quinto, password: string): Promise<Enrolment> {
  const { secret, uri, qr_code } = await call(q, "POST", "", password);
  return { secret: arrived(secret), uri, qrCode: qr_code };
}

/**
 * Turns one-time codes on, and returns the recovery codes. All other sessions, keys and passkeys
 * end. 400: the code is wrong. After status 0, ask `totp` whether codes are on, and if so call
 * `newRecoveryCodes`.
 */
export async function confirmTOTP(
  q: Quinto,
  { secret }: Enrolment,
  code: string,
): Promise<string[]> {
  return arrived((await call(q, "POST", "/confirm", undefined, { secret, code })).recovery_codes);
}

/** Replaces the recovery codes. */
export const newRecoveryCodes = async (q: Quinto, proof: Password): Promise<string[]> =>
  arrived((await call(q, "POST", "/recovery-codes", proof)).recovery_codes);

/** Turns one-time codes off. */
export async function removeTOTP(q: Quinto, proof: Password): Promise<void> {
  await call(q, "DELETE", "", proof);
}
