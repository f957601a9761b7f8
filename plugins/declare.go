package plugins

import "quinto/fsm"

// DeclaredPrefix begins the names of replicated settings that belong to declarations in objects,
// such as the secrets of webhooks. A flush of the server removes them together with the objects.
// After the prefix come the name of a plugin and the path of the object.
const DeclaredPrefix = "declared/"

// DeclarationReader is a plugin that reads keys of data.quinto in buckets or collections. A write
// that sets a key which nothing reads is refused.
type DeclarationReader interface {
	// DeclarationKeys returns the keys that the plugin reads in a "bucket" or a "collection".
	DeclarationKeys(kind string) []string
	// Enforcers returns what holds records to these declarations, or nil. It is always the same.
	Enforcers() []Enforcer
}

// Declarer is a plugin whose notifiers are declared in the replicated state, and come and go
// with their declarations. It registers a notifier (fsm.OpRegisterNotifier) in the transaction
// that declares it, so the notifier gets every later change. The dispatcher forgets a notifier
// and its dead letters when its declaration is gone.
type Declarer interface {
	// Prefix begins the names of the plugin's notifiers. No other notifier may have it.
	Prefix() string
	// Declared returns the notifiers that v declares. As long as a name is declared, it returns
	// the same value for it, updated. stale are operations that remove rows of deleted objects.
	// They are valid for what was read of v. Several goroutines may call Declared at once.
	Declared(v *fsm.View) (all []ScopedNotifier, stale []fsm.Op, err error)
	// Changes reports whether e may change the result of Declared.
	Changes(e *fsm.Event) bool
}

// ScopedNotifier is a Notifier of a Declarer plugin. It gets the changes of one bucket or
// collection and of what is in it. There may be hundreds of them. A panic in Name, FilterHash, Scope
// or Describe counts as an error of Declared: the plugin's notifiers wait, and lose nothing.
type ScopedNotifier interface {
	Notifier
	// Scope is the path of the bucket or collection. Match accepts nothing outside it.
	Scope() fsm.Path
	// Describe returns a description for the operator.
	Describe() Description
	// Receiver is a text, not empty, that changes when the notifier gets another receiver. A pause
	// that the old receiver requested with Gone then ends.
	Receiver() string
}

// Description describes a notifier that is not in the settings. It contains no secret.
type Description struct {
	Of   fsm.Path `json:"of"`   // the object that declares it
	Hook string   `json:"hook"` // its name there
	URL  string   `json:"url"`  // without user, query and fragment
}
