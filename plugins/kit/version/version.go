// Package version finds the version that the plugins of Remote Settings show. Its API is not stable.
package version

import (
	"cmp"
	"encoding/json"
	"os"
	"strings"
)

// OfRemoteSettings returns the version in the file $VERSION_FILE, or else in version.json, as Mozilla's
// plugins read it: "1.2.3" for "v1.2.3-4". Without such a file it is "0.0.0".
func OfRemoteSettings() string {
	var file struct{ Version string }
	if text, err := os.ReadFile(cmp.Or(os.Getenv("VERSION_FILE"), "version.json")); err != nil || json.Unmarshal(text, &file) != nil {
		return "0.0.0"
	}
	release, _, _ := strings.Cut(strings.TrimPrefix(file.Version, "v"), "-")
	return release
}
