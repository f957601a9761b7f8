package config

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/ini.v1"
)

const (
	appSection    = "app:main"
	serverSection = "server:main"

	// maxFileBytes limits the size of the INI file. A larger file is certainly not a settings
	// file.
	maxFileBytes = 256 * kib
	// maxInterpolation limits the nesting of `%(name)s`, as in Python's ConfigParser.
	maxInterpolation = 10
)

// file is a parsed INI file: the two sections that matter, after interpolation, and the result
// of the sections about logging.
type file struct {
	path        string
	app, server map[string]string
	logging     Logging
}

// readFile reads an INI file like PasteDeploy's ConfigParser. `=` or `:` separates name and
// value. Lines that start with `#` or `;` are comments, and indented lines continue a value.
// Names are case-sensitive, and a name that is there twice is an error. vars are additional
// names for `%(name)s`, which the file can override.
func readFile(path string, vars map[string]string) (*file, error) {
	data, err := readBounded(path)
	if err != nil {
		return nil, &SettingError{Source: path, Problem: "cannot be read: " + err.Error()}
	}
	whole := string(data)
	data = significantLines(data)
	parsed, err := ini.LoadSources(ini.LoadOptions{
		AllowPythonMultilineValues: true,
		IgnoreInlineComment:        true,
		IgnoreContinuation:         true,
		PreserveSurroundedQuote:    true,
		AllowShadows:               true, // only to notice a name that is there twice
		AllowDuplicateShadowValues: true,
		// The library looks ahead for a whole value. Lines beyond its buffer would be lost.
		ReaderBufferSize: len(data) + 1,
	}, data)
	if err != nil {
		return nil, &SettingError{Source: path, Problem: "is not an INI file: " + syntaxProblem(err, whole)}
	}
	if !parsed.HasSection(appSection) {
		return nil, &SettingError{Source: path, Problem: "has no section [" + appSection + "]"}
	}
	absolute, err := filepath.Abs(path)
	if err != nil {
		return nil, &SettingError{Source: path, Problem: err.Error()}
	}
	f := &file{path: path}
	builtin := map[string]string{"here": filepath.Dir(absolute), "__file__": absolute}
	scope := []map[string]string{rawKeys(parsed, ini.DefaultSection), builtin, vars}
	if f.app, err = f.section(parsed, appSection, scope); err != nil {
		return nil, err
	}
	if f.server, err = f.section(parsed, serverSection, scope); err != nil {
		return nil, err
	}
	f.logging = readLogging(parsed)
	return f, nil
}

func readBounded(path string) ([]byte, error) {
	handle, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	data, err := io.ReadAll(io.LimitReader(handle, maxFileBytes+1))
	if err == nil && len(data) > maxFileBytes {
		return nil, fmt.Errorf("larger than %d bytes", maxFileBytes)
	}
	return data, err
}

// significantLines removes comments and empty lines. For ConfigParser, they may be between the
// lines of one value, but the library would end the value there.
func significantLines(data []byte) []byte {
	var kept bytes.Buffer
	for line := range bytes.Lines(data) {
		if text := bytes.TrimSpace(line); len(text) > 0 && text[0] != '#' && text[0] != ';' {
			kept.Write(line)
		}
	}
	return kept.Bytes()
}

func rawKeys(parsed *ini.File, section string) map[string]string {
	keys := map[string]string{}
	if parsed.HasSection(section) {
		for _, key := range parsed.Section(section).Keys() {
			keys[key.Name()] = key.Value()
		}
	}
	return keys
}

// section returns the keys of a section with `%(name)s` replaced, first from the section and
// then from each of scope.
func (f *file) section(parsed *ini.File, name string, scope []map[string]string) (map[string]string, error) {
	raw := rawKeys(parsed, name)
	for key := range raw {
		if len(parsed.Section(name).Key(key).ValueWithShadows()) > 1 {
			return nil, &SettingError{Source: f.path, Section: name, Key: key, Problem: "is given twice", Allowed: "once, with all items of a list"}
		}
	}
	scope = append([]map[string]string{raw}, scope...)
	keys := make(map[string]string, len(raw))
	for key, value := range raw {
		text, err := interpolate(value, scope, maxInterpolation)
		if err != nil {
			return nil, &SettingError{Source: f.path, Section: name, Key: key, Problem: err.Error(), Allowed: "%(name)s, or %% for a percent sign"}
		}
		keys[key] = strings.TrimSpace(text)
	}
	return keys, nil
}

// interpolate replaces `%(name)s` and `%%` like Python's BasicInterpolation. The library's own
// interpolation does not replace unknown names, which hides mistakes.
func interpolate(text string, scope []map[string]string, depth int) (string, error) {
	if depth == 0 {
		return "", fmt.Errorf("%%(name)s nests deeper than %d", maxInterpolation)
	}
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(text, "%")
		b.WriteString(before)
		if !found {
			return b.String(), nil
		}
		if strings.HasPrefix(rest, "%") {
			b.WriteByte('%')
			text = rest[1:]
			continue
		}
		name, after, closed := strings.Cut(strings.TrimPrefix(rest, "("), ")s")
		if !strings.HasPrefix(rest, "(") || !closed {
			return "", fmt.Errorf("has a percent sign that stands alone")
		}
		value, ok := lookUp(name, scope)
		if !ok {
			return "", fmt.Errorf("uses %%(%s)s, which is not defined", name)
		}
		value, err := interpolate(value, scope, depth-1)
		if err != nil {
			return "", err
		}
		b.WriteString(value)
		text = after
	}
}

func lookUp(name string, scope []map[string]string) (string, bool) {
	for _, keys := range scope {
		if value, ok := keys[name]; ok {
			return value, true
		}
	}
	return "", false
}

// syntaxProblem describes an error of the library without the text that it quotes, which can be a
// secret.
func syntaxProblem(err error, file string) string {
	problem, quoted, _ := strings.Cut(err.Error(), ": ")
	problem, _, _ = strings.Cut(problem, ` from "`)
	for i, line := range strings.Split(file, "\n") {
		if quoted != "" && strings.TrimSpace(line) == strings.TrimSpace(quoted) {
			return fmt.Sprintf("%s in line %d", problem, i+1)
		}
	}
	return problem
}
