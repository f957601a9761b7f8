package mail

import (
	"fmt"
	"regexp"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/hooks"
	"quinto/plugins/kit/mailer"
)

// metadata is the member of a collection or bucket that has the hooks.
const metadata = "kinto-emailer"

// The patterns of kinto_emailer/__init__.py, with Python's white space.
var (
	groupPattern = regexp.MustCompile(`^/buckets/[^/]+/groups/[^/]+$`)
	emailPattern = regexp.MustCompile(`^(?:.*<[^@<>\s\pZ]+@[^@<>\s\pZ]+>|[^@<>\s\pZ]+@[^@<>\s\pZ]+$)`)
)

// hook is one entry of the list of hooks.
type hook struct {
	filters                   hooks.Filters
	template, subject, sender string
	recipients                []string
}

// hooksOf parses the hooks of a collection or bucket in the bucket with this id. why says what
// is wrong, with kinto-emailer's text if it has one. It also refuses mistakes that kinto-emailer
// only notices while it sends, or never.
func hooksOf(data canon.Value, bucket string) (all []hook, why string) {
	emailer, ok := data.Get(metadata)
	if !ok {
		return nil, ""
	}
	list, ok := emailer.Get("hooks")
	if !ok {
		return nil, `Missing "hooks".`
	}
	if list.Kind() != canon.Array {
		return nil, `Invalid "hooks": a list is needed.`
	}
	list.Elements(func(v canon.Value) bool {
		if len(all) == MaxHooks {
			why = fmt.Sprintf(`Invalid "hooks": up to %d are allowed.`, MaxHooks)
			return false
		}
		var h hook
		h, why = readHook(v, "/buckets/"+bucket+"/")
		all = append(all, h)
		return why == ""
	})
	return all, why
}

func readHook(v canon.Value, bucket string) (h hook, why string) {
	if v.Kind() != canon.Object {
		return h, `Invalid "hooks": a list of objects is needed.`
	}
	if _, ok := v.Get("template"); !ok {
		return h, `Missing "template".`
	}
	h.subject = "New message"
	for _, f := range []struct {
		name string
		to   *string
		most int
	}{{"template", &h.template, MaxTemplateBytes}, {"subject", &h.subject, MaxLineBytes}, {"sender", &h.sender, MaxLineBytes}} {
		given, ok := v.Get(f.name)
		if !ok || (f.name == "sender" && given.Kind() == canon.Null) {
			continue
		}
		if *f.to, ok = given.String(); !ok || len(*f.to) > f.most {
			return h, fmt.Sprintf("Invalid %q: a text of up to %d bytes is needed.", f.name, f.most)
		}
	}
	if h.filters, why = hooks.ReadFilters(v); why != "" {
		return h, why
	}
	if h.sender != "" {
		if _, err := mailer.ParseAddress(h.sender); err != nil {
			return h, "Invalid sender " + h.sender
		}
	}
	return h, h.readRecipients(v, bucket)
}

func (h *hook) readRecipients(v canon.Value, bucket string) (why string) {
	list, _ := v.Get("recipients")
	var invalid, foreign []string
	texts := list.Kind() == canon.Array
	if texts {
		list.Elements(func(e canon.Value) bool {
			text, ok := e.String()
			switch {
			case !ok:
				texts = false
				return false
			case groupPattern.MatchString(text):
				if !strings.HasPrefix(text, bucket) { // without the slash, as in kinto-emailer
					foreign = append(foreign, text)
				}
			default:
				if _, err := mailer.ParseAddress(text); err != nil || !emailPattern.MatchString(text) {
					invalid = append(invalid, text)
				}
			}
			h.recipients = append(h.recipients, text)
			return true
		})
	}
	switch {
	case len(list) > 0 && !texts:
		return "Invalid recipients: a list of texts is needed."
	case len(h.recipients) == 0:
		return "Empty list of recipients."
	case len(h.recipients) > MaxAddresses:
		return fmt.Sprintf("Too many recipients: up to %d are allowed.", MaxAddresses)
	case len(invalid) > 0:
		return "Invalid recipients " + strings.Join(invalid, ", ")
	case len(foreign) > 0:
		return "Invalid bucket for groups " + strings.Join(foreign, ", ")
	}
	return ""
}

// expand replaces the URIs of groups with their members, and returns each address once.
func (m *Mail) expand(r fsm.Reader, h *hook, values map[string]canon.Value, bucket string) (to []string, err error) {
	seen := map[string]bool{}
	add := func(address string) {
		if _, err := mailer.ParseAddress(address); err == nil && emailPattern.MatchString(address) && !seen[address] {
			seen[address] = true
			to = append(to, address)
		}
	}
	for _, text := range h.recipients {
		if !groupPattern.MatchString(text) {
			add(text)
			continue
		}
		uri := mailer.Format(text, values, MaxLineBytes)
		if !groupPattern.MatchString(uri) || !strings.HasPrefix(uri, "/buckets/"+bucket+"/") {
			continue
		}
		group, err := r.Get(fsm.Path(uri))
		if err != nil {
			return nil, err
		}
		if !group.Exists() {
			continue
		}
		members, _ := canon.Value(group.Data).Get("members")
		members.Elements(func(v canon.Value) bool {
			member, _ := v.String()
			if _, rest, ok := strings.Cut(member, ":"); ok {
				member = rest
			}
			add(member)
			return true
		})
	}
	if len(to) > MaxRecipients {
		return nil, plugins.Permanent(fmt.Errorf("mail: %d recipients, up to %d are allowed", len(to), MaxRecipients))
	}
	return to, nil
}
