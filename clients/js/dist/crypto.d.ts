import type { Cipher, Quinto, Right } from "./index.js";
/** The keys of a list. Give them to `list` as the option `keys`. */
export interface Keys extends Cipher {
    /**
     * Stands for the list's keys, its members and their public keys, and changes with them. If all
     * members see the same one, the server has replaced none of these.
     */
    readonly fingerprint: string;
    /** The ids of the users who have the newest key. */
    readonly members: string[];
    /**
     * Gives a name or a user id all keys and a right, by default "write". `null` takes the right
     * away, and makes a new key for the others. Members whose public key is not the one that they
     * have published do not get it. 404: this user has never called `unlock`, or is not a member.
     * `null`, and "read" for a member, also read each record to take all rights on it. After an error
     * such as 429 the user may be removed, but not all is checked yet; call it again later. 400: some
     * records fail the list's schema, and keep their rights until that is removed.
     */
    share(user: string, right?: Right | null): Promise<void>;
    /** Makes a new key for what is written from now on. */
    rotate(): Promise<void>;
}
/**
 * Returns the keys of a list as they are now, in the same object each time. It makes them if the
 * list has none. 400: the list has plain records. 403: the keys are not shared with this user.
 * 409: they do not continue those that this device knows, as after a restore. `trust` accepts them
 * all the same. It then removes former members again, makes a new key, and sends the edits that
 * were refused for this reason. The device can still read all that it could.
 */
export interface KeysOf {
    (path: string, options?: {
        trust?: boolean;
    }): Promise<Keys>;
    /** Whether the user had a recovery code at the time of `unlock`. */
    readonly recoverable: boolean;
}
/**
 * Opens the user's private key with the passphrase or the recovery code. The first call makes the
 * key. If the server has lost it, this device puts its copy back. It works offline if it has worked
 * on this device before. 403: the passphrase is wrong. 409: this device knows another key. `trust`
 * accepts the server's, or makes one if the server has none and the passphrase opens no copy.
 */
export declare function unlock(q: Quinto, passphrase: string, { trust }?: {
    trust?: boolean;
}): Promise<KeysOf>;
/** Returns a new code that `unlock` takes instead of the passphrase. It replaces the last one. */
export declare function recoveryCode(q: Quinto): Promise<string>;
/** Replaces the passphrase, after `unlock`. The private key and the recovery code stay. */
export declare const changePassphrase: (q: Quinto, passphrase: string) => Promise<void>;
