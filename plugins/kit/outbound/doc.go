// Package outbound is how plugins call receivers over HTTP. It has a client with limits, the
// signatures of Standard Webhooks, and a guard that refuses addresses that are not public when
// the connection is made. Its API is stable.
package outbound
