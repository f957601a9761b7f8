package membership

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// If the golden file has to change, the format has changed and needs a new version.
func TestIdentityDoesNotChange(t *testing.T) {
	want, err := os.ReadFile(filepath.Join("testdata", "node.golden"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := encodeIdentity(IdentityData{Format: identityFormat, Name: "n1", ID: "u1", Cluster: "c1", Stage: StageMember, Bootstrap: []InitialMember{{"n1", "u1", "a1"}}})
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %s, want %s: %v", got, want, err)
	}
}

func FuzzIdentity(f *testing.F) {
	f.Add([]byte("{}\n297bd0aa\n"))
	f.Fuzz(func(_ *testing.T, b []byte) { _, _ = decodeIdentity(b) })
}
