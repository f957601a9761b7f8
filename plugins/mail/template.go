package mail

import (
	"fmt"
	"maps"

	"quinto/fsm/canon"
	"quinto/plugins"
)

func tooMany(n int) error {
	return plugins.Permanent(fmt.Errorf("mail: %d recipients, up to %d are allowed", n, MaxRecipients))
}

// contextOfSettings returns the server's placeholders for templates. The address and the browser
// of the client are empty, because they are not known when a mail is made.
func contextOfSettings(s *plugins.Settings) map[string]canon.Value {
	values := map[string]canon.Value{"client_address": quoted(""), "user_agent": quoted(""), "event": quoted("kinto.core.events.ResourceChanged")}
	root := ""
	if host := s.Text("http_host", ""); host != "" {
		root = s.Text("http_scheme", "http") + "://" + host + "/v1/"
	}
	values["root_url"] = quoted(root)
	settings := canon.Value("{}")
	for _, name := range []string{"project_name", "project_version"} {
		if text, ok := s.Lookup(name); ok {
			settings = canon.Set(settings, name, quoted(text))
		}
	}
	values["settings"] = settings
	return values
}

func quoted(s string) canon.Value { return canon.AppendString(nil, s) }

// values returns the placeholders of a change: Kinto's payload, the objects, and the settings.
func (m *Mail) values(d *plugins.Delivery) map[string]canon.Value {
	values := map[string]canon.Value{"record_id": quoted("{record_id}"), "collection_id": quoted("{collection_id}")}
	maps.Insert(values, canon.Value(plugins.Payload(d)).Each)
	maps.Copy(values, m.context)
	values["id"] = quoted(d.Event.Path.ID())
	return values
}
