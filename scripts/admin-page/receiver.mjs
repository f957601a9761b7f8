// Receivers of changes: a web server, and a program that the node runs.
import { execFileSync } from "node:child_process";
import { createHmac } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** A web server that keeps the messages it has taken. */
export class Receiver {
  /** What it answers. With a status other than 2xx it also asks to be left alone for an hour. */
  status = 204;
  taken = [];
  refused = 0;

  /** @param {{key: Buffer, cert: Buffer}} [tls] for HTTPS */
  static async start(tls) {
    const receiver = new Receiver();
    const answer = async (request, response) => {
      const parts = [];
      for await (const part of request) parts.push(part);
      const ok = receiver.status < 300;
      if (ok) receiver.taken.push({ headers: request.headers, body: Buffer.concat(parts).toString() });
      else receiver.refused++;
      response.writeHead(receiver.status, ok ? {} : { "Retry-After": "3600" }).end();
    };
    receiver.server = tls ? createSecureServer(tls, answer) : createServer(answer);
    await new Promise((resolve) => receiver.server.listen(0, "127.0.0.1", resolve));
    receiver.url = `http${tls ? "s" : ""}://127.0.0.1:${receiver.port}/changes`;
    return receiver;
  }

  get port() {
    return this.server.address().port;
  }

  /** The changes of one object that it has taken. */
  about = (uri) => this.taken.filter(({ body }) => JSON.parse(body).uri === uri);

  stop() {
    this.server.close();
    this.server.closeAllConnections();
  }
}

/** Whether a message has the right signature (Standard Webhooks). */
export function signed({ headers, body }, secret) {
  const key = Buffer.from(secret.replace("whsec_", ""), "base64");
  const text = `${headers["webhook-id"]}.${headers["webhook-timestamp"]}.${body}`;
  return headers["webhook-signature"].split(" ").includes(`v1,${createHmac("sha256", key).update(text).digest("base64")}`);
}

/** A folder with a certificate for 127.0.0.1, and a program that refuses changes for good while it is broken. */
export class Folder {
  constructor() {
    this.path = mkdtempSync(join(tmpdir(), "quinto-hooks-"));
    const names = ["-subj", "/CN=receiver", "-addext", "subjectAltName=IP:127.0.0.1"];
    const files = ["-keyout", this.at("key.pem"), "-out", this.at("cert.pem")];
    execFileSync("openssl", ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", ...names, ...files], { stdio: "ignore" });
    writeFileSync(this.at("print"), `#!/bin/sh\n[ -e ${this.at("broken")} ] && { echo "no paper" >&2; exit 65; }\ncat >> ${this.at("printed")}\n`, { mode: 0o700 });
  }

  at = (name) => join(this.path, name);

  tls = () => ({ key: readFileSync(this.at("key.pem")), cert: readFileSync(this.at("cert.pem")) });

  set broken(yes) {
    if (yes) writeFileSync(this.at("broken"), "");
    else rmSync(this.at("broken"), { force: true });
  }

  get printed() {
    return existsSync(this.at("printed")) ? readFileSync(this.at("printed"), "utf8") : "";
  }

  stop = () => rmSync(this.path, { recursive: true, force: true });
}
