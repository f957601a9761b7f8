import { type Quinto } from "./index.js";
/**
 * Asks for notifications when others change these lists, which replace the ones before. Call it
 * from a click. `worker` is the service worker that shows them; its scope must include the page.
 * Returns false if the user or the browser refuses. 501: the server does not send any. 403: a list
 * does not exist yet, or the user cannot read it; the other lists are on.
 */
export declare function enablePush(q: Quinto, lists: string[], worker?: string): Promise<boolean>;
/**
 * Repeats the user's last `enablePush` on this device without asking, and returns its lists. Call
 * it at each start and sign-in: browsers replace subscriptions, and they end with their session.
 */
export declare function resumePush(q: Quinto): Promise<string[]>;
/** Ends the notifications on this device. */
export declare function disablePush(q: Quinto): Promise<void>;
