/** Why a request or an edit failed. Decide by `status` and `errno`: messages can change. */
export declare class Refused extends Error {
    /** The HTTP status, or 0 if there was no answer. */
    status: number;
    /** Kinto's number of the error, or 0. */
    errno: number;
    details?: {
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
    part?: number;
    /** `body` is an error as the server sends it. */
    constructor(status: number, body?: {
        message?: string;
        errno?: number;
        details?: unknown;
    });
}
