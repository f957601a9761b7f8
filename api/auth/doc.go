// Package auth finds out who has sent a request, and which permissions the sender has, directly or
// through groups, now or in the past.
//
// [Identify] asks the authentication policies. A policy turns the Authorization header of a request
// into a user id, or leaves the request to the next policy (Kinto's multiauth.policies). It never
// refuses a request: without a user id the request is anonymous, and permissions decide what it may
// do. [Basic] is the policy that takes any password. The passwords of accounts are checked in
// plugins/accounts, and the tokens of identity providers in plugins/openid.
//
// The folders below have the credentials that the server gives out: session has sessions, API keys
// and second factors, and ticket has the tickets that open a stream. Its API is not stable.
package auth
