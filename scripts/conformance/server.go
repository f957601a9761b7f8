package main

import (
	"context"
	"strings"

	"quinto/internal/servers"
)

// process is a server that this program has started.
type process struct {
	Server
	program interface{ Running() bool } // of the first node, if there are several
	stop    func() error
}

// iniText returns the configuration for both servers. Each ignores unknown keys. dsn is the URL
// of a database for Kinto, or empty.
func iniText(settings, dsn string) string {
	policies, lines := "basicauth", []string{"quinto.accounts_as_kinto = true"}
	for pair := range strings.FieldsSeq(settings) {
		key, value, _ := strings.Cut(pair, "=")
		value = strings.ReplaceAll(value, "|", " ")
		if key == "multiauth.policies" {
			policies = value
			continue
		}
		if !strings.HasPrefix(key, "mail.") { // those are pyramid_mailer's
			key = "kinto." + key
		}
		lines = append(lines, key+" = "+value)
	}
	if dsn != "" {
		lines = append(lines, servers.OnPostgres(dsn)...)
	}
	return servers.INI(policies, lines...)
}

// versionFile is the file for the setting version_json_path=published.json. It is in the folder
// in which both servers run.
const versionFile = `{"name":"conformance","version":"1.2.3","commit":"abcdef","source":"https://example.org/conformance"}`

// startKinto starts Kinto from the Python environment venv. Its data is in memory, unless dsn is
// the URL of a database.
func startKinto(ctx context.Context, venv, dir, name, settings, dsn string) (*process, error) {
	k, err := servers.StartKinto(ctx, servers.KintoOptions{Venv: venv, Dir: dir, Name: name, INI: iniText(settings, dsn)})
	if err != nil {
		return nil, err
	}
	return &process{Server{Name: name, Base: "http://" + k.Addr}, k, k.Kill}, nil
}
