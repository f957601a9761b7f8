package main

import (
	"strings"
	"testing"
)

// apk takes all versions for equal that differ only in a part that it cannot read.
func TestApkCanOrderPrereleases(t *testing.T) {
	for version, want := range map[string]string{"0.1.0": "", "0.1.0-dev.812": "pre812", "0.1.0-rc.1": "rc1"} {
		p := &program{release: &release{version: version}}
		if got := p.packageInfo("apk").Prerelease; got != want {
			t.Errorf("%s: %q, want %q", version, got, want)
		}
	}
}

// quinto.env can get the keys for S3, and apk opens its folder again after installed.sh.
func TestOthersCannotReadSettings(t *testing.T) {
	for _, f := range (&program{release: &release{}}).packageInfo("apk").Contents {
		if strings.HasPrefix(f.Destination, "/etc/") && f.FileInfo.Mode&0o007 != 0 {
			t.Errorf("%s has the mode %o", f.Destination, f.FileInfo.Mode)
		}
	}
}
