package config

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"quinto/internal/setting"
)

// fileSuffix makes the name of the setting that says which file has the value of a secret one.
const fileSuffix = "_file"

// fromFile matches the names of settings, and of their variables, that can come from a file. It goes
// by the last word, so that it also holds for the settings of any plugin.
var fromFile = regexp.MustCompile(`(?i)(^|[._])(secret|password|token|key|key_id|username|url|recipients)_file$`)

// commentLine matches what age passes over in a file of recipients.
var commentLine = regexp.MustCompile(`(?m)^[ \t]*#.*$`)

// readSecrets replaces each NAME_file of the settings file, and each NAME_FILE of the environment,
// by NAME with the content of that file. Nothing after it has to know about such files.
func (l *loader) readSecrets() error {
	rows := map[string]bool{} // a few are paths themselves, such as quinto.gossip_key_file
	for _, row := range Settings() {
		rows[variableOf(row.Name)] = true
	}
	for _, key := range slices.Sorted(maps.Keys(l.env)) {
		variable := strings.TrimPrefix(key, kintoVariable)
		if !fromFile.MatchString(key) || key != variableOf(key) || rows[variable] {
			continue
		}
		name := variable[:len(variable)-len(fileSuffix)]
		if key != variable || rows[name] || l.isOurs(name) { // other programs have such variables too
			if err := readSecret(l.env, key, name, kintoVariable+name); err != nil {
				return err
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(l.values)) {
		name, ok := strings.CutSuffix(key, fileSuffix)
		if !ok || !fromFile.MatchString(key) || rows[variableOf(key)] {
			continue
		}
		if _, overridden := l.environ(name); overridden { // so the file need not exist
			delete(l.values, key)
			l.fromEnv(name)
		} else if err := readSecret(l.values, key, name); err != nil {
			return err
		}
	}
	return nil
}

// isOurs reports whether a variable without the prefix stands for a setting outside the table.
func (l *loader) isOurs(variable string) bool {
	patterns := append([]string{"quinto.*", policyPrefix + "*", listenerPrefix + "*"}, l.declared.patterns()...)
	return matchesVariable(slices.AppendSeq(patterns, maps.Keys(l.values)), variable)
}

// readSecret replaces all[key], which names a file, by the content under the key without its suffix.
// None of rivals may have a value. Errors never have the content.
func readSecret(all map[string]entry, key string, rivals ...string) error {
	from := all[key]
	for _, name := range rivals {
		if other, both := all[name]; both {
			return from.fail("is given together with "+other.key, "one of the two")
		}
	}
	from.file = strings.TrimSpace(setting.Text(from.text))
	data, err := readBounded(from.file)
	if cause, ok := errors.AsType[*fs.PathError](err); ok && !filepath.IsAbs(from.file) {
		err = cause.Err // it may be the secret itself, in the wrong line
	}
	if err != nil {
		return from.fail("its file cannot be read: "+err.Error(), "the path of a file that has the value")
	}
	text := strings.TrimPrefix(string(data), "\uFEFF") // editors on Windows write this mark
	if !utf8.ValidString(text) || strings.Contains(text, "\x00") {
		return from.fail("its file "+from.file+" is not text in UTF-8", "a file that is saved as UTF-8, not as UTF-16")
	}
	if strings.HasSuffix(strings.ToLower(key), "recipients"+fileSuffix) {
		text = commentLine.ReplaceAllString(text, "")
	}
	if from.text = strings.TrimSpace(text); from.text == "" {
		return from.fail("its file "+from.file+" is empty", "the path of a file that has the value")
	}
	if setting.Text(from.text) != from.text { // it looks like JSON, but a password is meant as it is
		quoted, _ := json.Marshal(from.text) // a text cannot fail
		from.text = string(quoted)
	}
	delete(all, key)
	all[key[:len(key)-len(fileSuffix)]] = from
	return nil
}

// secretFiles returns the paths of the files that values were read from.
func (c *Config) secretFiles() (paths []string) {
	if c.from == nil {
		return nil
	}
	for _, all := range []map[string]entry{c.from.values, c.from.env} {
		for _, from := range all {
			if from.file != "" {
				paths = append(paths, from.file)
			}
		}
	}
	return paths
}

// Hide returns err without the values that were read from files, or nil for nil. A plugin may quote a
// value that it cannot use, and does not know that this one is a secret.
func (c *Config) Hide(err error) error {
	if err == nil || c.from == nil {
		return err
	}
	text := err.Error()
	for _, from := range c.from.given() {
		if value := setting.Text(from.text); from.file != "" {
			text = strings.ReplaceAll(text, strconv.Quote(value), "the value in "+from.file)
			if len(value) >= shortestSecret {
				text = strings.ReplaceAll(text, value, "…")
			}
		}
	}
	return hidden{err, text}
}

// hidden is an error with another text.
type hidden struct {
	cause error
	text  string
}

// Error returns the text without secrets.
func (h hidden) Error() string { return h.text }

// Unwrap returns the original error.
func (h hidden) Unwrap() error { return h.cause }
