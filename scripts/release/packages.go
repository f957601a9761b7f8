package main

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/apk"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

const linuxFiles = "deploy/linux/"

// writePackages writes the packages of a program for Linux. Other systems have none.
func (p *program) writePackages() error {
	if p.system != "linux" {
		return nil
	}
	for ending, packager := range map[string]nfpm.Packager{"deb": deb.Default, "rpm": rpm.DefaultRPM, "apk": apk.Default} {
		info := p.packageInfo(ending)
		for _, script := range []string{info.Scripts.PostInstall, info.Scripts.PreRemove} { // an apk keeps their times
			if err := os.Chtimes(script, p.time, p.time); err != nil {
				return err
			}
		}
		info.Depends = map[string][]string{"deb": {"passwd"}, "rpm": {"/usr/sbin/useradd"}}[ending]
		if err := create(p.path(ending), func(w io.Writer) error { return packager.Package(info, w) }); err != nil {
			return err
		}
	}
	return nil
}

func (p *program) packageInfo(ending string) *nfpm.Info {
	file := func(from, to string, mode fs.FileMode, kind string) *files.Content {
		return &files.Content{Source: from, Destination: to, Type: kind, FileInfo: &files.ContentFileInfo{Mode: mode, MTime: p.time}}
	}
	info := &nfpm.Info{Name: "quinto", Arch: p.arch, Version: p.version, Section: "database", Priority: "optional",
		Maintainer: p.maintainer, Description: summary, License: license, MTime: p.time}
	info.Recommends = []string{"ca-certificates"}
	info.Contents = files.Contents{
		file(filepath.Join(p.dir, "quinto"), "/usr/bin/quinto", 0o755, files.TypeFile),
		file(filepath.Join(p.dir, notices), "/usr/share/doc/quinto/"+notices, 0o644, files.TypeFile),
		file("LICENSE", "/usr/share/doc/quinto/copyright", 0o644, files.TypeFile),
		file("docs/reference/settings.md", "/usr/share/doc/quinto/settings.md", 0o644, files.TypeFile),
		file("deploy/monitoring/alerts.yml", "/usr/share/quinto/alerts.yml", 0o644, files.TypeFile),
		file("deploy/monitoring/dashboard.json", "/usr/share/quinto/dashboard.json", 0o644, files.TypeFile),
		file(linuxFiles+"quinto.service", "/usr/lib/systemd/system/quinto.service", 0o644, files.TypeFile),
		file(linuxFiles+"tmpfiles.conf", "/usr/lib/tmpfiles.d/quinto.conf", 0o644, files.TypeFile),
		file(linuxFiles+"quinto.env", "/etc/quinto/quinto.env", 0o640, files.TypeConfigNoReplace),
	}
	info.Scripts = nfpm.Scripts{PostInstall: linuxFiles + "installed.sh", PreRemove: linuxFiles + "removing.sh"}
	info.RPM.BuildHost = "localhost"
	info = nfpm.WithDefaults(info)
	if ending == "apk" { // it knows only a few words there, and no dot
		info.Prerelease = strings.NewReplacer("dev", "pre", ".", "").Replace(info.Prerelease)
	}
	return info
}
