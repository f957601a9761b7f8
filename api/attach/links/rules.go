package links

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"

	"quinto/api/config"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

const (
	version   = "9.0.1" // of kinto-attachment, whose answers these follow
	prefix    = "attachment."
	resources = prefix + "resources."
)

// Attachments are part of the server. They are a module because Kinto switches them on in `includes`.
func init() {
	plugins.Register(plugins.Module{Name: config.AttachmentPlugin, New: func() any { return new(Rules) },
		Settings: []plugins.Setting{{Doc: "`kinto_attachment`: see [Attachments](plugins.md#attachments)",
			Name: "attachment.base_url attachment.extra.base_url attachment.extensions attachment.mimetypes attachment.resources.* " +
				prefix + strings.Join(ofResources, " "+prefix)}}})
}

// Rules are the settings attachment.*, which say what a file may be called and where it is found. The
// methods have no effects.
type Rules struct {
	baseURL    string                // before locations; empty, or with a last slash
	shownURL   string                // for the capability; the same
	extensions []string              // allowed ones, without the dot; empty: all
	types      map[string]string     // by extension, with the dot
	rules      map[string]scopeRules // by "", "BUCKET" and "BUCKET.COLLECTION"
	copies     []func(collection fsm.Path) []fsm.Path
	named      *lru.Cache[listVersion, namers]
}

// scopeRules are the settings that a bucket or a collection can have for itself.
type scopeRules struct {
	randomize, keepOld bool
	folder, pattern    string
	maxBytes           int64
}

// ofResources are the names of these settings. Kinto's documentation has max_size for max_size_bytes.
var ofResources = []string{"randomize", "keep_old_files", "folder", "filename_pattern", "max_size_bytes", "max_size"}

// Provision implements plugins.Provisioner.
func (p *Rules) Provision(_ context.Context, s plugins.Settings) (err error) {
	p.baseURL = withSlash(s.Text(prefix+"base_url", ""))
	p.shownURL = cmp.Or(withSlash(s.Text(prefix+"extra.base_url", "")), p.baseURL)
	p.extensions = parseExtensions(s.Text(prefix+"extensions", "default"))
	if p.types, err = parseTypes(s.Text(prefix+"mimetypes", "")); err != nil {
		return err
	}
	scopes, err := scopesOf(s.Names)
	if err != nil {
		return err
	}
	p.rules = map[string]scopeRules{}
	if p.rules[""], err = (scopeRules{randomize: true}).with(&s, prefix); err != nil {
		return err
	}
	for _, scope := range scopes {
		bucket, _, _ := strings.Cut(scope, ".")
		if p.rules[scope], err = p.first(bucket).with(&s, resources+scope+"."); err != nil {
			return err
		}
	}
	return nil
}

func withSlash(url string) string {
	if url == "" {
		return ""
	}
	return strings.TrimSuffix(url, "/") + "/"
}

// scopesOf returns the buckets and collections that have settings, each bucket before its
// collections. It refuses settings that must not be ignored.
func scopesOf(names []string) (scopes []string, err error) {
	for _, name := range names {
		if strings.HasPrefix(name, prefix+"gcloud.") || strings.HasPrefix(name, prefix+"aws.") {
			return nil, fmt.Errorf("%s: remove it; the nodes keep the files, unless quinto.attachments_store names an S3 bucket", name)
		}
		rest, ok := strings.CutPrefix(name, resources)
		if !ok {
			continue
		}
		parts := strings.Split(rest, ".")
		last := len(parts) - 1
		if last < 1 || last > 2 || slices.Contains(parts, "") || !slices.Contains(ofResources, parts[last]) {
			return nil, fmt.Errorf("%s: there is no such setting (allowed after BUCKET. or BUCKET.COLLECTION.: %s)", name, strings.Join(ofResources, ", "))
		}
		scopes = append(scopes, strings.Join(parts[:last], "."))
	}
	slices.Sort(scopes)
	return slices.Compact(scopes), nil
}

// with returns r, changed by the settings whose names begin with at.
func (r scopeRules) with(s *plugins.Settings, at string) (scopeRules, error) {
	var errs [6]error
	r.randomize, errs[0] = s.Flag(at+"randomize", r.randomize)
	r.keepOld, errs[1] = s.Flag(at+"keep_old_files", r.keepOld)
	r.maxBytes, errs[2] = s.Number(at+"max_size", r.maxBytes, 0, math.MaxInt64)
	r.maxBytes, errs[3] = s.Number(at+"max_size_bytes", r.maxBytes, 0, math.MaxInt64)
	r.folder, errs[4] = readPattern(s, at+"folder", r.folder, "{bucket_id}", "{collection_id}", "{id}")
	r.pattern, errs[5] = readPattern(s, at+"filename_pattern", r.pattern, "{datetime}", "{rid}", "{filename}")
	return r, errors.Join(errs[:]...)
}

// first returns the rules of the first scope that has some, or those for all.
func (p *Rules) first(scopes ...string) scopeRules {
	for _, scope := range scopes {
		if r, ok := p.rules[scope]; ok {
			return r
		}
	}
	return p.rules[""]
}

func (p *Rules) of(record fsm.Path) scopeRules {
	bucket := record.Parent().Parent().ID()
	return p.first(bucket+"."+record.Parent().ID(), bucket)
}

// MaxBytes returns max_size_bytes for a record; 0: no limit.
func (p *Rules) MaxBytes(record fsm.Path) int64 { return p.of(record).maxBytes }

// KeepsOld reports whether the files that a record loses stay at their locations.
func (p *Rules) KeepsOld(record fsm.Path) bool { return p.of(record).keepOld }

// URL puts base_url before a location.
func (p *Rules) URL(location string) string { return p.baseURL + location }

// Capabilities implements plugins.CapabilityProvider, with Kinto's text.
func (p *Rules) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "attachments", BodyAt: func(base string) string {
		return `{"description":"Add file attachments to records","url":"https://github.com/Kinto/kinto-attachment/","version":"` + version +
			`","base_url":` + string(canon.AppendString(nil, cmp.Or(p.shownURL, base+"/attachments/"))) + `}`
	}}}
}
