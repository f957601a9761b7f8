// @node-oauth/oauth2-server (npm, unmodified) as a provider like GitHub: plain OAuth 2, opaque tokens,
// and a number as the user's id. It signs in whoever is `user` at that moment, and insists on PKCE.
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { text } from "node:stream/consumers";

const OAuth2Server = createRequire(import.meta.url)("@node-oauth/oauth2-server");

export function oauthServer(port, redirectURI) {
  const client = { id: "quinto", grants: ["authorization_code"], redirectUris: [redirectURI] };
  const [codes, tokens] = [new Map(), new Map()];
  const keep = (all, key) => (one, client, user) => all.set(one[key], { ...one, client, user }).get(one[key]);
  const server = new OAuth2Server({
    model: {
      getClient: (id, secret) => id === client.id && [null, "secret"].includes(secret) && client,
      saveAuthorizationCode: keep(codes, "authorizationCode"),
      getAuthorizationCode: (code) => codes.get(code)?.codeChallengeMethod === "S256" && codes.get(code),
      revokeAuthorizationCode: ({ authorizationCode }) => codes.delete(authorizationCode),
      saveToken: keep(tokens, "accessToken"),
      getAccessToken: (token) => tokens.get(token),
    },
  });
  const provider = { user: { id: 583231, login: "octocat", name: null }, tokens };
  const steps = {
    "/authorize": (...both) => server.authorize(...both, { authenticateHandler: { handle: () => provider.user } }),
    "/token": (...both) => server.token(...both),
    "/user": async (request, answer) => (answer.body = (await server.authenticate(request, answer)).user),
  };
  createServer(async (incoming, outgoing) => {
    const { pathname, searchParams } = new URL(incoming.url, "http://provider");
    const [query, body] = [searchParams, new URLSearchParams(await text(incoming))].map(Object.fromEntries);
    const answer = new OAuth2Server.Response();
    const request = new OAuth2Server.Request({ method: incoming.method, headers: incoming.headers, query, body });
    await steps[pathname]?.(request, answer).catch((error) => answer.status === 200 && (answer.status = error.code));
    outgoing.writeHead(answer.status, { ...answer.headers, "content-type": "application/json" });
    outgoing.end(JSON.stringify(answer.body));
  }).listen(port, "127.0.0.1").unref();
  return provider;
}
