/** Why a request or an edit failed. Decide by `status` and `errno`: messages can change. */
export class Refused extends Error {
  /** The HTTP status, or 0 if there was no answer. */
  declare status: number;
  /** Kinto's number of the error, or 0. */
  declare errno: number;
  declare details?: {
    /** With status 412: the record as the server has it. */
    existing?: any;
    /** With 401: the password is right, but not enough. */
    needs?: "code" | "second-factor";
    /** With 409: the edit may have been done, and the server no longer knows. */
    outcome?: "unknown";
    /** With 409 from `signOut`: the lists that have edits. */
    paths?: string[];
  };
  /** In a transaction: the index of the write that failed. */
  declare part?: number;

  /** `body` is an error as the server sends it. */
  constructor(status: number, body?: { message?: string; errno?: number; details?: unknown }) {
    super(body?.message ?? (status ? `The request was refused (status ${status}).` : "No answer"));
    Object.assign(this, { status, errno: body?.errno ?? 0, details: body?.details });
  }
}
