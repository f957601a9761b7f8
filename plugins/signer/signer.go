// Package signer is the plugin kinto_remote_settings.signer. Editors change a source collection,
// somebody else approves, and the plugin copies the records to a public destination and signs them, in
// the transaction of that approval.
//
//	kinto.includes = kinto_remote_settings
//	kinto.signer.resources = /buckets/main-workspace -> /buckets/main-preview -> /buckets/main
//	kinto.signer.to_review_enabled = true
//	kinto.signer.ecdsa.private_key = %(here)s/signer.pem
//
// It follows the signer of Mozilla's Remote Settings. docs/reference/signer.md says where it differs.
// Its API is not stable.
package signer

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/version"
)

const (
	// Name is the name of the plugin in `includes`.
	Name = "kinto_remote_settings.signer"
	// User writes all that the plugin writes. The tracking fields say who has asked for it.
	User = "plugin:remote-settings"

	renewSetting    = "quinto.signer_renew_seconds"
	createSetting   = "signer.auto_create_resources"
	creatorsSetting = createSetting + "_principals"

	// maxMatched bounds the collections of a bucket that a hello view compares with patterns.
	maxMatched = 5000
)

func init() {
	plugins.Register(plugins.Module{Name: Name, PartOf: "kinto_remote_settings", New: func() any { return new(Signer) }, Exposure: exposure,
		Settings: []plugins.Setting{
			{Name: "signer.resources signer.*to_review_enabled signer.allow_floats signer.hard_delete_destination_on_source_deletion " +
				createSetting + " " + creatorsSetting + " " + renewSetting, Doc: "`kinto_remote_settings`: see [Review and signatures](signer.md#settings)"},
			{Name: "signer.*signer_backend signer.*ecdsa.private_key signer.*ecdsa.public_key signer.*autograph.server_url signer.*autograph.hawk_id " +
				"signer.*autograph.hawk_secret signer.*autograph.key_ids signer.heartbeat_certificate_*", PerNode: true,
				Doc: "`kinto_remote_settings`: the [keys](signer.md#keys)"},
		}})
}

// exposure warns if any user can become a writer of a source. With a second account he reviews himself.
func exposure(s *plugins.Settings) (e plugins.Exposure) {
	setting := "bucket_create_principals"
	if creates, _ := s.Flag(createSetting, false); creates { // Provision reports a wrong value
		setting = creatorsSetting
	}
	if _, given := s.Lookup(setting); !given || slices.Contains(s.List(setting), plugins.Authenticated) || slices.Contains(s.List(setting), plugins.Everyone) {
		e.Warnings = []string{"any user can take over a new source of signer.resources, and have it signed (" + setting + ")"}
	}
	return e
}

// Signer is the plugin.
type Signer struct {
	log       *slog.Logger
	host      plugins.Host
	version   string
	resources []resource
	patterns  []pattern
	backends  map[backendSettings]backend

	review, floats, hardDelete bool
	metricsIDs                 bool
	passive                    bool          // this node never signs
	creators                   []string      // write the sources that are created at the start; nil: none are
	renewAfter                 time.Duration // 0: never

	started context.Context // ends with start: see starting
	start   context.CancelFunc

	leads atomic.Bool
	busy  sync.Map // see admit
	held  sync.Map // by source: see hold
}

var (
	_ plugins.Provisioner        = (*Signer)(nil)
	_ plugins.BeforeCommit       = (*Signer)(nil)
	_ plugins.CapabilityProvider = (*Signer)(nil)
	_ plugins.CommandProvider    = (*Signer)(nil)
	_ plugins.LeaderTask         = (*Signer)(nil)
	_ plugins.Observer           = (*Signer)(nil)
)

// Provision reads the settings signer.*. Errors name the setting, and contain no secret.
func (s *Signer) Provision(_ context.Context, settings plugins.Settings) error {
	var errs []error
	flag := func(name string) bool {
		on, err := settings.Flag(name, false)
		errs = append(errs, err)
		return on
	}
	s.log, s.version, s.passive = settings.Log, version.OfRemoteSettings(), flag("quinto.replica") || settings.ReadOnly
	s.review, s.floats = flag("signer."+reviewSetting), flag("signer.allow_floats")
	s.hardDelete = flag("signer.hard_delete_destination_on_source_deletion")
	s.metricsIDs = flag("quinto.metrics_ids")
	if flag(createSetting) {
		s.creators = []string{plugins.Authenticated}
		if _, given := settings.Lookup(creatorsSetting); given {
			s.creators = append([]string{}, settings.List(creatorsSetting)...)
		}
	}
	s.started, s.start = context.WithCancel(context.Background())
	const week = 7 * 24 * 3600
	seconds, err := settings.Number(renewSetting, week, 0, 1000*week)
	s.renewAfter = time.Duration(seconds) * time.Second
	if err := errors.Join(append(errs, err)...); err != nil {
		return err
	}
	return s.readResources(&settings)
}

// Capabilities implements plugins.CapabilityProvider.
func (s *Signer) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "signer", Prepare: s.starting, BodyIn: s.describe, Health: s.health, Copies: func(collection fsm.Path) []fsm.Path {
		if r, ok := s.find(collection); ok {
			return r.all()
		}
		return nil
	}}}
}

// describe returns the capability, with the texts of the original.
func (s *Signer) describe(state fsm.Reader) (string, error) {
	all := slices.Clone(s.resources)
	for _, wide := range s.resources {
		if !wide.perBucket() || !slices.ContainsFunc(s.patterns, func(p pattern) bool { return p.bucket.MatchString(wide.source.ID()) }) {
			continue
		}
		seen := 0
		err := state.Scan(wide.source.Child("collections"), fsm.ScanOptions{Borrow: true}, func(o *fsm.Object) bool {
			if _, own := s.named(o.Path); !own && s.patternFor(o.Path) != nil {
				all = append(all, s.narrow(wide, o.Path.ID()))
			}
			seen++
			return seen < maxMatched
		})
		if err != nil {
			return "", err
		}
	}
	shown := make([]map[string]any, len(all))
	for i, r := range all {
		if shown[i] = (map[string]any{"source": place(r.source), "destination": place(r.destination)}); r.preview != "" {
			shown[i]["preview"] = place(r.preview)
		}
		if r.review != s.review {
			shown[i][reviewSetting] = r.review
		}
	}
	body, err := json.Marshal(map[string]any{
		"description": "Digital signatures for integrity and authenticity of records.",
		"url":         "https://github.com/mozilla/remote-settings/tree/main/kinto-remote-settings",
		"version":     s.version, "resources": shown, "plugin_userid": User, "group_check_enabled": true, reviewSetting: s.review,
		"editors_group": "{collection_id}" + editors, "reviewers_group": "{collection_id}" + reviewers})
	return string(body), err
}

func place(p fsm.Path) map[string]any {
	if p.Parent() == "" {
		return map[string]any{"bucket": p.ID(), "collection": nil}
	}
	return map[string]any{"bucket": p.Parent().ID(), "collection": p.ID()}
}

// health signs a text with each backend.
func (s *Signer) health(ctx context.Context) error {
	if s.passive {
		return nil
	}
	if s.starting() != nil && s.awaitStart(ctx) != nil {
		return ctx.Err()
	}
	for _, b := range s.backends {
		if _, err := b.sign(ctx, newMessage([]byte("This is a heartbeat test."))); err != nil {
			s.log.Error("the signer cannot sign", "error", err)
			return err
		}
	}
	return nil
}

// Observe counts approved changes once they are committed. Only the leader does, so that the sum of all
// nodes is right.
func (s *Signer) Observe(e *fsm.Event) {
	if e.Annotation == "" || !s.leads.Load() || plugins.EventName(e) != reviewApproved {
		return
	}
	if r, ok := s.find(e.Path); ok {
		count, _ := member(canon.Value(e.Annotation), "changes_count").Int()
		s.log.Info("changes were approved", "source", e.Path, "count", count)
		s.count("approved_changes", int(count), r.destination)
	}
}

func (s *Signer) count(name string, n int, collection fsm.Path) {
	labels := []plugins.Label{{Name: "bucket_id"}, {Name: "collection_id"}}
	if s.metricsIDs {
		labels[0].Value, labels[1].Value = collection.Parent().ID(), collection.ID()
	}
	s.host.Meter().Count("plugins.signer."+name, n, labels...)
}

// member returns a member of an object, or null.
func member(data canon.Value, name string) canon.Value {
	if v, ok := data.Get(name); ok {
		return v
	}
	return canon.Value("null")
}

// text returns a member of an object if it is a string, or "".
func text(data canon.Value, name string) string {
	s, _ := member(data, name).String()
	return s
}

func withText(data canon.Value, name, value string) canon.Value {
	return canon.Set(data, name, canon.AppendString(nil, value))
}
