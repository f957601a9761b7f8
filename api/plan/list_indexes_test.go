package plan

import (
	"strings"
	"testing"

	"quinto/api/kinds"
)

// Generated clients, and Kinto's own tests, give all operations of a resource the same parameters.
func TestIndexesAreNotFiledUnderAResourceOfKinto(t *testing.T) {
	for _, k := range kinds.Core() {
		if tag := indexesRoute().Doc.Tag; strings.EqualFold(tag, k.Plural) {
			t.Error(tag)
		}
	}
}
