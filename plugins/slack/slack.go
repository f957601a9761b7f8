// Package slack is the plugin kinto_slack of Mozilla's Remote Settings. It posts the messages that hooks
// in the metadata of a collection or a bucket define to Slack's incoming webhooks, at least once.
//
//	kinto.includes = kinto_slack
//	slack.webhook_url = https://hooks.slack.com/services/…
//
// The API of this package is not stable.
package slack

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/hooks"
	"quinto/plugins/kit/mailer"
	"quinto/plugins/kit/outbound"
)

const (
	// Name is the name of the plugin in `includes`.
	Name = "kinto_slack"
	// MaxTextBytes bounds a template and a message. Slack cuts longer ones.
	MaxTextBytes = 40_000

	metadata          = "kinto-slack"
	principalsSetting = "quinto.slack_principals"
	timeout           = 5 * time.Second
	maxAnswerBytes    = 4 << 10
	maxRemembered     = 10_000
)

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return new(Slack) },
		Settings: []plugins.Setting{{Name: "slack.webhook_url slack.*.webhook_url slack.debug_dir " + principalsSetting, Doc: "`kinto_slack`: see [Slack](plugins.md#slack)"}},
		Exposure: func(s *plugins.Settings) (e plugins.Exposure) {
			if _, given := s.Lookup(principalsSetting); !given {
				e.Warnings = []string{"every writer of a collection can post to your Slack (" + principalsSetting + ")"}
			}
			return e
		}})
}

// Slack is the plugin.
type Slack struct {
	hooks.Notifier
	settings plugins.Settings
	values   hooks.Values
	authors  []string // principals
	client   *http.Client
	// sent has the messages that Slack has taken. It limits the rate, so without this a change with many
	// messages would begin again for ever.
	sent *lru.Cache[string, bool]
}

var (
	_ plugins.Notifier           = (*Slack)(nil)
	_ plugins.Enricher           = (*Slack)(nil)
	_ plugins.Tester             = (*Slack)(nil)
	_ plugins.BeforeCommit       = (*Slack)(nil)
	_ plugins.CapabilityProvider = (*Slack)(nil)
)

// Provision reads the settings slack.*. Errors never contain a URL, which is a secret.
func (s *Slack) Provision(_ context.Context, settings plugins.Settings) (err error) {
	s.settings, s.values, s.client, s.authors = settings, hooks.ServerValues(&settings), outbound.NewClient(nil), []string{plugins.Everyone}
	if _, given := settings.Lookup(principalsSetting); given {
		s.authors = append(settings.List(principalsSetting), settings.Admins()...)
	}
	for _, name := range settings.Names {
		if strings.HasPrefix(name, "slack.") && strings.HasSuffix(name, ".webhook_url") && settings.Text(name, "") != "" {
			if _, err := outbound.ParseURL(settings.Text(name, "")); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	s.sent, err = lru.New[string, bool](maxRemembered)
	return err
}

// Close closes the idle connections.
func (s *Slack) Close() error {
	s.client.CloseIdleConnections()
	return nil
}

// Capabilities implements plugins.CapabilityProvider, with the texts of kinto-slack.
func (s *Slack) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "slack", Synchronous: s.settings.Text("slack.debug_dir", "") != "",
		Body: `{"description":"Slack notifications plugin for Kinto","url":"https://github.com/mozilla/remote-settings/blob/main/kinto-slack/"}`}}
}

// message is what Slack gets.
type message struct {
	Channel *string `json:"channel"`
	Text    string  `json:"text"`
}

// hook has a template in place of the text.
type hook struct {
	message
	filters hooks.Filters
}

// hooksOf returns the hooks in the data of a bucket or a collection, or why they cannot be used.
func hooksOf(data canon.Value) (all []hook, why string) {
	own, _ := data.Get(metadata)
	list, _ := own.Get("hooks")
	if !canon.Falsy(own) && (list.Kind() != canon.Array || list.Len() > hooks.Max) {
		return nil, fmt.Sprintf("'hooks' should be a list of up to %d objects", hooks.Max)
	}
	for v := range list.Elements {
		var h hook
		template, ok := v.Get("template")
		if !ok {
			return nil, "Hook is missing 'template'"
		}
		if h.Text, ok = template.String(); !ok || len(h.Text) > MaxTextBytes {
			return nil, fmt.Sprintf("'template' should be a text of up to %d bytes", MaxTextBytes)
		}
		if channel, ok := v.Get("channel"); ok && (len(channel) > mailer.MaxLineBytes || json.Unmarshal(channel, &h.Channel) != nil) {
			return nil, "'channel' should be the name of a channel"
		}
		if h.filters, why = hooks.ReadFilters(v); why != "" {
			return nil, why
		}
		all = append(all, h)
	}
	return all, ""
}

// BeforeCommit refuses invalid hooks, and those of users who may not write any.
func (s *Slack) BeforeCommit(_ context.Context, c *plugins.Change) error {
	if !hooks.Changed(c, metadata) {
		return nil
	}
	switch _, why := hooksOf(c.New.Data); {
	case why != "":
		return &plugins.Error{Status: http.StatusBadRequest, Location: "body", Name: metadata, Message: why}
	case !slices.ContainsFunc(s.authors, c.Is): // also an empty list, which silences the bucket's hooks
		return &plugins.Error{Status: http.StatusForbidden, Message: "Only administrators and " + principalsSetting + " can write hooks of " + metadata + "."}
	}
	return nil
}

// Name implements plugins.Notifier.
func (*Slack) Name() string { return Name }

// Enrich implements plugins.Enricher: it returns the current hooks.
func (s *Slack) Enrich(r fsm.Reader, d *plugins.Delivery) (any, error) {
	data, err := hooks.Metadata(r, d, metadata)
	all, why := hooksOf(data)
	if why != "" {
		s.settings.Log.Warn("invalid hooks send nothing to Slack", "of", d.Event.Path, "reason", why)
	}
	return all, err
}

// escapes keep a comment from becoming a link or a mention (https://api.slack.com/reference/surfaces/formatting).
var escapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

func show(_ string, v canon.Value) string {
	if v == nil {
		return ""
	}
	return escapes.Replace(canon.PythonStr(v))
}

// Deliver implements plugins.Notifier. A message that Slack refuses does not hold up the others.
func (s *Slack) Deliver(ctx context.Context, d plugins.Delivery) error {
	all, _ := d.Extra.([]hook)
	if len(all) == 0 {
		return nil
	}
	var never error
	var ids []string
	for event, values := range s.values.Events(&d) {
		for i, h := range all {
			id := fmt.Sprint(d.ID, ".", event, ".", i)
			ids = append(ids, id)
			matches, err := h.filters.Match(values)
			if err != nil && d.Attempt >= hooks.PatternAttempts {
				err = plugins.Permanent(err)
			}
			if matches && !s.sent.Contains(id) {
				if err = s.send(ctx, message{h.Channel, mailer.FormatWith(h.Text, values, MaxTextBytes, show)}); err == nil {
					s.sent.Add(id, true)
				}
			}
			if err = cmp.Or(err, ctx.Err()); err != nil && !plugins.IsPermanent(err) {
				return fmt.Errorf("slack: %w", err)
			}
			never = cmp.Or(never, err)
		}
	}
	if never == nil { // so that a replay sends them again
		for _, id := range ids {
			s.sent.Remove(id)
		}
	}
	return never
}

// Test implements plugins.Tester.
func (s *Slack) Test(ctx context.Context, _ string) error {
	return s.send(ctx, message{Text: "A test: messages reach this channel."})
}

func (s *Slack) send(ctx context.Context, m message) error {
	to, folder := s.settings.Text("slack.webhook_url", ""), s.settings.Text("slack.debug_dir", "")
	if m.Channel != nil {
		to = cmp.Or(s.settings.Text("slack."+strings.ReplaceAll(*m.Channel, "#", "")+".webhook_url", ""), to)
	}
	body, err := json.Marshal(m)
	if err == nil && folder != "" {
		err = errors.Join(os.MkdirAll(folder, 0o750), os.WriteFile(filepath.Join(folder, fmt.Sprint(time.Now().UnixNano(), ".json")), body, 0o600))
	}
	switch {
	case to == "" && folder == "":
		return plugins.Permanent(errors.New("slack.webhook_url is missing"))
	case to == "" || err != nil:
		return err
	}
	return s.post(ctx, to, body)
}

func (s *Slack) post(ctx context.Context, to string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(body))
	if err != nil {
		return outbound.Plain(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := s.client.Do(req)
	if err != nil {
		return outbound.Plain(err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, maxAnswerBytes) // so that the connection can be used again
	err = fmt.Errorf("the answer is %d", resp.StatusCode)
	switch after := outbound.RetryAfter(resp.Header.Get("Retry-After"), time.Now()); {
	case resp.StatusCode/100 == 2:
		return nil
	case after > 0:
		return &plugins.RetryAfter{After: after, Err: err}
	case resp.StatusCode/100 == 4 && resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode != http.StatusRequestTimeout:
		return plugins.Permanent(err) // such as an archived channel
	}
	return err
}
