// Package listener has what the plugins in event_listeners share: their common settings, and the
// methods of a notifier that follow from them. Its API is stable.
package listener

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// Base is a plugins.GroupNotifier and a plugins.Notifier without Deliver. A plugin embeds it.
type Base struct {
	Filter  plugins.Filter
	name    string
	grouped bool
}

// New reads the filter and the setting grouped, whose default is given.
func New(s plugins.Settings, grouped bool) (Base, error) {
	filter, err := plugins.NewFilter(s)
	if err == nil {
		grouped, err = Flag(&s, "grouped", grouped)
	}
	return Base{filter, s.Name, grouped}, err
}

// Name returns the listener's name.
func (b *Base) Name() string { return b.name }

// FilterHash covers the filter. The receiver and its secrets may change at any time.
func (b *Base) FilterHash() []byte {
	sum := sha256.Sum256([]byte(b.Filter.String()))
	return sum[:16]
}

// Match implements plugins.Notifier.
func (b *Base) Match(e *fsm.Event) bool { return b.Filter.Match(e) }

// Partition implements plugins.Notifier: order is kept within a collection.
func (b *Base) Partition(e *fsm.Event) string { return plugins.CollectionPartition(e) }

// Grouped implements plugins.GroupNotifier. If it is true, the listener gets Kinto's events.
func (b *Base) Grouped() bool { return b.grouped }

// Flag reads a parameter that is true or false. Its error names the parameter.
func Flag(s *plugins.Settings, name string, otherwise bool) (bool, error) {
	switch text := s.Params[name]; text {
	case "":
		return otherwise, nil
	case "true", "false":
		return text == "true", nil
	default:
		return false, fmt.Errorf("%s = %q: true or false", name, text)
	}
}

// Seconds reads a parameter with a number of seconds above 0. Its error names the parameter.
func Seconds(s *plugins.Settings, name string, otherwise, most time.Duration) (time.Duration, error) {
	text := s.Params[name]
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseFloat(text, 64)
	d := time.Duration(n * float64(time.Second))
	if err != nil || d <= 0 || d > most {
		return 0, fmt.Errorf("%s = %q: a number above 0, up to %v", name, text, most.Seconds())
	}
	return d, nil
}

// WarnUnknown logs each parameter that is neither of the filter nor known. what is the kind of
// listener, such as "a webhook".
func WarnUnknown(log *slog.Logger, what string, params map[string]string, known ...string) {
	for name := range params {
		if !slices.Contains(plugins.FilterSettings[:], name) && !slices.Contains(known, name) {
			log.Warn("unknown setting of "+what, "setting", name)
		}
	}
}
