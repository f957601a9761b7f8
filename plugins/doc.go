// Package plugins has the interfaces that a plugin can implement, and the registry of plugins.
//
// A plugin is a package whose init calls [Register] with a name and a constructor. If the settings
// name it, a node makes it (New), gives it its settings ([Provisioner]), uses it by the interfaces
// that it implements, and closes it at the end ([io.Closer]). Package plugins/standard imports all
// plugins that come with quinto. docs/how-to/write-a-plugin.md builds a server with one more.
//
// # Writes
//
//   - [BeforeCommit] refuses or edits a write, while the leader decides it. With Change.After it
//     writes other objects in the same transaction.
//   - [RedactorProvider] removes secrets, also from what an operator imports.
//   - [DeclarationReader] reads keys of data.quinto in buckets and collections. Its [Enforcer] holds
//     records to them, and can write more through a [Tx].
//   - [Eraser] removes copies of erased data from rows of its own.
//
// # Private rows
//
//   - [Table] has rows that are replicated, and that no client can read.
//   - [UserEraser] deletes what else a plugin has about a user.
//
// # Changes
//
//   - [Observer] is told of each change on every node, without a guarantee.
//   - [Notifier] gets each change on the leader: at least once, in order, also across failovers.
//     It can also be an [Enricher], a [GroupNotifier], a [LossNotifier] and a [Tester].
//   - [Declarer] has notifiers that the data declares, each a [ScopedNotifier].
//
// # Users
//
//   - [Authenticator] finds out who sends a request. As a [SecurityStamper] or a [SessionLimiter]
//     it also says when sessions end.
//   - [Announcer] tells users of their new credentials.
//
// # The API and the command line
//
//   - [KindProvider] adds kinds of objects.
//   - [RouteProvider] adds endpoints. With an [Actor], one writes on behalf of a user.
//   - [Alias] gives a path another meaning for each user.
//   - [CapabilityProvider] adds to the hello view and the heartbeat.
//   - [CommandProvider] adds commands.
//
// # In the background
//
//   - [LeaderTask] works while its node leads, with the node as its [Host].
//   - [Metrics] collects measurements.
//
// The API of this package is stable.
package plugins
