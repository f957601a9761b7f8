package plugins

// RedactorProvider is a plugin that removes something secret from the data of objects. Its
// BeforeCommit removes it from what clients write, and runs before all others, so that no other
// hook sees it. Hooks do not see what an operator imports (quinto import, quinto restore --bucket),
// so the Redactor removes it there.
type RedactorProvider interface {
	// Redactor returns a function that removes the secrets from the data of objects of this
	// kind, such as "bucket". It returns nil if the kind has none. The function gets and returns
	// a JSON object in canonical form. If there is nothing to remove, it returns the same bytes.
	// The result may only depend on the data.
	Redactor(kind string) func(data []byte) []byte
}
