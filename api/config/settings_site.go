package config

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"quinto/plugins"
)

// maxPublicURL limits quinto.public_url, in bytes.
const maxPublicURL = 128

var publicURL = regexp.MustCompile(`^https?://[\w.:\[\]-]+(/[\w.~%-]+)*/?$`)

// siteSettings say how browsers find the nodes and get an application.
func siteSettings() []Setting {
	return []Setting{
		{Name: "quinto.public_url", field: func(c *Config) any { return &c.HTTP.PublicURL },
			check: func(text string) (string, bool) {
				return fmt.Sprintf("a URL of up to %d characters, such as https://a.example.com/v1", maxPublicURL),
					text == "" || len(text) <= maxPublicURL && publicURL.MatchString(text)
			},
			Doc: "The URL at which clients reach this very node, such as `https://a.example.com/v1`. Everybody can read it at `/__nodes__`. Empty: the node is not listed."},
		{Name: "quinto.app_dir", field: func(c *Config) any { return &c.HTTP.AppDir },
			Doc: "Folder with the files of a web application. They are served to everybody, at all paths outside `/v1`."},
		{Name: "quinto.app_csp", field: func(c *Config) any { return &c.HTTP.AppPolicy },
			Doc: "The `Content-Security-Policy` of these files. Empty: the application can only load its own files and talk to the nodes."},
		{Name: "quinto.admin_host", check: noSpace, field: func(c *Config) any { return &c.HTTP.AdminHost },
			Doc: "Host and port of the admin page, such as `admin.example.com`. With this or `quinto.app_dir`, the page is only served there and at `admin.localhost`, and the application is not."},
		{Name: "quinto.hsts_seconds", Default: "31536000", Max: maxSeconds, Unit: time.Second, field: func(c *Config) any { return &c.HTTP.HSTS },
			Doc: "How long browsers refuse plain HTTP for this host (`Strict-Transport-Security`), if the node itself has TLS. 0: the header is not sent."},
		{Name: plugins.AsKintoSetting, Default: "false", field: func(c *Config) any { return &c.AsKinto },
			Doc: "Behave as Kinto does where quinto [is stricter](differences-from-kinto.md#what-quinto-restricts), such as about names that carry rights. Not for servers that strangers can reach."},
		{Name: "quinto.stream_users", Default: "false", field: func(c *Config) any { return &c.HTTP.StreamUsers },
			Doc: "Say in streams and feeds who made a change (`by`). All readers of a list then learn who writes to it."},
	}
}

// CheckAppDir returns an error if quinto.app_dir is no folder, or if serving it would publish the
// node's data or secrets.
func (c *Config) CheckAppDir() error {
	dir := c.HTTP.AppDir
	if dir == "" {
		return nil
	}
	served, err := os.Stat(dir)
	if err != nil || !served.IsDir() {
		return fmt.Errorf("quinto.app_dir: %s is not a folder", dir)
	}
	for _, private := range append(c.secretFiles(), c.Path, c.Cluster.DataDir, c.HTTP.TLSKey) {
		if private != "" && isServed(private, served) {
			return fmt.Errorf("quinto.app_dir: everybody could read %s, because it is in %s; give the application a folder of its own", private, dir)
		}
	}
	return nil
}

// isServed reports whether a path, which need not exist yet, is in a folder. What is below a name
// with a leading dot is never served.
func isServed(path string, folder os.FileInfo) bool {
	path, _ = filepath.Abs(path) // fails only without a working directory
	for {
		if target, err := filepath.EvalSymlinks(path); err == nil {
			path = target
		}
		if info, err := os.Stat(path); err == nil && os.SameFile(info, folder) {
			return true
		}
		if path == filepath.Dir(path) || filepath.Base(path)[0] == '.' {
			return false
		}
		path = filepath.Dir(path)
	}
}
