// Package live sends committed changes to clients that stay connected, as Server-Sent Events or
// through a WebSocket. Every node does it.
//
// # How it works
//
// One goroutine, the reader, follows the event log of the node's own state and passes each change
// to the streams that it concerns. It finds them by the list, the object or the bucket that they
// follow, so streams on other collections cost nothing. All streams in the same format share the
// bytes of an event.
//
// A stream that has nothing to send costs little: a connection and some memory. One goroutine, the
// poller, waits for all clients at once. (With TLS, and on systems without epoll, each stream has
// its own goroutine that waits.) Streams of the same user or scope share what they have in common.
// When there is something to send, a goroutine writes until the queue is empty, and ends. If a
// client does not read, its queue grows until the stream is closed with a reason. Other clients do
// not wait for it.
//
// Streams catch up in turns. One whose client does not read gives up its turn. The memory that a
// stream holds between turns counts against the client's share.
//
// A stream for which the reader would need long to decide is put aside, and catches up by itself.
//
// A Mux is one connection for many streams. On a WebSocket, the client opens and drops them by
// messages. Otherwise it names them in a POST, and gets an event stream or a long poll.
//
// # No event is lost or repeated
//
// The id of an event has its revision and a hash of the cluster's history. A stream that continues
// after revision r first reads its own events since r, which an index finds in the log.
// Then it joins the others at the revision
// that the reader has reached, while it holds the reader's lock, so no event is lost or sent twice.
// If the log does not go back to r, or r belongs to another history, the client is told to start
// over.
//
// # Permissions
//
// A stream shows what a GET of its URL shows. When a change can affect that (permissions of a
// parent, a group, an account, a deletion), the reader decides the GET again before it goes on. The
// stream ends if it is refused. If the change lets the user read other objects, the client is told
// to start over, by the reader and by a replay alike (see upsets). Credentials that expire without an
// event are checked every ReauthenticateEvery. Its API is not stable.
package live
