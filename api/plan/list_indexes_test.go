package plan

import (
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"quinto/api/kinds"
)

// Generated clients, and Kinto's own tests, give all operations of a resource the same parameters.
func TestIndexesAreNotFiledUnderAResourceOfKinto(t *testing.T) {
	var file struct {
		Paths map[string]struct{ Get struct{ Tags []string } }
	}
	if err := yaml.Unmarshal([]byte(indexesRoute().OpenAPI), &file); err != nil {
		t.Fatal(err)
	}
	tags := file.Paths["/buckets/{bucket_id}/collections/{collection_id}/indexes"].Get.Tags
	if len(tags) != 1 || slices.ContainsFunc(kinds.Core(), func(k *kinds.Kind) bool { return strings.EqualFold(tags[0], k.Plural) }) {
		t.Error(tags)
	}
}
