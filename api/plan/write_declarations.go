package plan

import (
	"fmt"
	"slices"
	"strings"

	"quinto/api/protocol"
	"quinto/fsm/canon"
)

// declarationsField is the member of a bucket's or a collection's data that tells the server what
// to do there.
const declarationsField = "quinto"

// coreDeclarations are the keys in it that need no plugin, by kind.
var coreDeclarations = map[string][]string{"bucket": nil, "collection": {"encrypted", "indexes"}}

// maxComparedBytes is how much of an unknown key is compared with the known ones.
const maxComparedBytes = 64

// checkDeclarations refuses declarations that nothing would read. Those that the object has already
// are not checked, so that neither an import nor the removal of a plugin blocks other changes.
func (w *write) checkDeclarations(data canon.Value) error {
	known, declares := coreDeclarations[w.Kind.Name]
	if !declares {
		return nil
	}
	all, _ := data.Get(declarationsField)
	old, _ := canon.Value(w.current.Data).Get(declarationsField)
	if all == nil || all.Kind() == canon.Null || canon.Equal(all, old) {
		return nil
	}
	const place = "data." + declarationsField
	if all.Kind() != canon.Object {
		return protocol.Invalid(protocol.FieldError{Location: "body", Name: place, Description: "The value should be an object."})
	}
	for _, reader := range w.declarations {
		known = slices.Concat(known, reader.DeclarationKeys(w.Kind.Name))
	}
	stored := old.Members()
	for key, value := range all.Each {
		if !slices.Contains(known, key) && value.Kind() != canon.Null && !canon.Equal(value, stored[key]) {
			return protocol.Invalid(protocol.FieldError{Location: "body", Name: place + "." + key, Description: unknownKey(key, w.Kind.Name, known)})
		}
	}
	return nil
}

// unknownKey says that a key is unknown, and which of the known ones is the nearest.
func unknownKey(key, kind string, known []string) string {
	if len(known) == 0 {
		return fmt.Sprintf("Unknown key. On this server, a %s has none.", kind)
	}
	key = strings.ToLower(key[:min(len(key), maxComparedBytes)])
	nearest := slices.MinFunc(known, func(a, b string) int { return editDistance(key, a) - editDistance(key, b) })
	return fmt.Sprintf("Unknown key. Did you mean '%s'? On this server, a %s has: %s.", nearest, kind, strings.Join(known, ", "))
}

// editDistance returns the Levenshtein distance, in bytes.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		replaced := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				replaced++
			}
			replaced, row[j+1] = row[j+1], min(replaced, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
