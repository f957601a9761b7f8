// Starts openid-provider.mjs, and has the settings for a node that uses it.
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { freePort } from "./server.mjs";

export class Provider {
  static async start() {
    const provider = new Provider();
    const port = await freePort();
    const program = fileURLToPath(new URL("./openid-provider.mjs", import.meta.url));
    provider.port = await freePort();
    provider.process = spawn("node", [program, String(port), `http://127.0.0.1:${provider.port}/v1/openid/idp/token`], { stdio: ["pipe", "pipe", "inherit"] });
    await new Promise((resolve) => provider.process.stdout.once("data", resolve));
    provider.settings = {
      port: provider.port,
      ini: `kinto.includes = kinto.plugins.history kinto.plugins.admin kinto.plugins.openid
multiauth.policies = idp
multiauth.policy.idp.use = kinto.plugins.openid.OpenIDConnectPolicy
multiauth.policy.idp.issuer = http://127.0.0.1:${port}
multiauth.policy.idp.client_id = quinto
multiauth.policy.idp.client_secret = a secret of the client
multiauth.policy.idp.userid_field = email
`,
    };
    return provider;
  }

  stop = () => this.process.kill("SIGKILL");
}
