import { type Password, type Quinto } from "./index.js";
/** `Quinto.signInWith`. */
export declare function begin(q: Quinto, provider: string, options?: object): Promise<void>;
/** `Quinto.finish` after `signInWith`. Call it directly to link an account with one-time codes. */
export declare function finish(q: Quinto, hash: string, proof?: Password): Promise<"linked" | "signed-in">;
