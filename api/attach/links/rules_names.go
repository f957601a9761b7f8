package links

import (
	"cmp"
	"fmt"
	"iter"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"quinto/fsm"
	"quinto/plugins"
)

// The groups of extensions that are allowed by default.
const (
	documents = "pdf rtf odf ods gnumeric abw doc docx xls xlsx"
	images    = "jpg jpe jpeg png gif svg bmp tiff"
	data      = "csv ini json plist xml yaml yml"
)

// groups are Kinto's names for several extensions.
var groups = map[string]string{
	"default":   documents + " txt " + images + " " + data,
	"documents": documents, "text": "txt", "images": images, "data": data,
	"audio":       "wav mp3 aac ogg oga flac",
	"video":       "mpeg 3gp avi divx dvr flv mp4 wmv",
	"scripts":     "js php pl py rb sh",
	"archives":    "gz bz2 zip tar tgz txz 7z",
	"executables": "so exe dll",
	"any":         "",
}

// parseExtensions reads a text such as "images+exe foo".
func parseExtensions(text string) (all []string) {
	for part := range strings.SplitSeq(text, "+") {
		if group, ok := groups[part]; ok {
			part = group
		}
		all = append(all, strings.Fields(strings.ToLower(part))...)
	}
	return all
}

// parseTypes reads a text such as ".ftl:application/vnd.fluent;.db:x/y".
func parseTypes(text string) (map[string]string, error) {
	types := map[string]string{".pem": "application/x-pem-file", ".geojson": "application/geojson"}
	for pair := range strings.FieldsSeq(strings.ReplaceAll(text, ";", " ")) {
		ext, media, _ := strings.Cut(pair, ":")
		if media == "" {
			return nil, fmt.Errorf("%smimetypes: %q cannot be used (allowed: .EXTENSION:TYPE, with ; between several)", prefix, pair)
		}
		types[ext] = media
	}
	return types, nil
}

// extension returns the end of a name from its last dot on. As in Python, leading dots do not count.
func extension(name string) string { return path.Ext(strings.TrimLeft(name, ".")) }

// Allows reports whether the extension of a name is allowed.
func (p *Rules) Allows(filename string) bool {
	return len(p.extensions) == 0 || slices.Contains(p.extensions, strings.ToLower(strings.TrimPrefix(extension(filename), ".")))
}

// MediaType returns the type that the settings give to an extension, or "".
func (p *Rules) MediaType(filename string) string { return p.types[extension(filename)] }

var (
	notASCII  = regexp.MustCompile(`[^\x00-\x7f]`)
	notInName = regexp.MustCompile(`[^A-Za-z0-9_.-]`)
	// notInPattern is what a URL would have to escape, or a client would take out of it.
	notInPattern = regexp.MustCompile(`[^A-Za-z0-9_.~=,@+/-]|//|(^|/)\.\.?(/|$)`)
)

// readPattern reads a setting that is part of locations.
func readPattern(s *plugins.Settings, name, otherwise string, placeholders ...string) (string, error) {
	pattern := strings.Trim(s.Text(name, otherwise), "/")
	filled := pattern
	for _, p := range placeholders {
		filled = strings.ReplaceAll(filled, p, "x")
	}
	if notInPattern.MatchString(filled) {
		return "", fmt.Errorf("%s: %q cannot be used (allowed: a path of letters, digits, _.~=,@+- and %s)", name, pattern, strings.Join(placeholders, " "))
	}
	return pattern, nil
}

// maxName bounds each segment of a location, in bytes, because an export makes it the name of a file
// or a folder. Its end stays.
const maxName = 255

func shortened(location string) string {
	segments := strings.Split(location, "/")
	for i, s := range segments {
		segments[i] = s[max(0, len(s)-maxName):]
	}
	return strings.Join(segments, "/")
}

// plainName is Kinto's secure_filename: what a URL can have of a name. It may be empty.
func plainName(name string) string {
	words := strings.Fields(notASCII.ReplaceAllString(strings.ReplaceAll(norm.NFKD.String(name), "/", " "), ""))
	name = notInName.ReplaceAllString(strings.Join(words, "_"), "")
	return strings.Trim(name[max(0, len(name)-maxName):], "._")
}

// maxNumber bounds the numbers that are tried for a location that is taken. A UUID follows.
const maxNumber = 100

// Locations returns the location that the settings give to a file, and then the same with -1, -2, ….
// The last one contains uuid.
func (p *Rules) Locations(record fsm.Path, filename, uuid string, now fsm.Timestamp) iter.Seq[string] {
	r, name := p.of(record), cmp.Or(plainName(filename), uuid)
	if ext := plainName(extension(filename)); r.randomize || name == ext { // only the extension is plain
		name = strings.TrimSuffix(uuid+"."+strings.ToLower(ext), ".")
	}
	if r.pattern != "" {
		name = strings.NewReplacer("{datetime}", time.UnixMilli(int64(now)).UTC().Format("20060102150405"),
			"{rid}", record.ID(), "{filename}", name).Replace(r.pattern)
	}
	ext := extension(name)
	if r.folder != "" {
		name = strings.NewReplacer("{bucket_id}", record.Parent().Parent().ID(), "{collection_id}", record.Parent().ID(),
			"{id}", record.ID()).Replace(r.folder) + "/" + name
	}
	stem := strings.TrimSuffix(name, ext) + "-"
	return func(yield func(string) bool) {
		more := yield(shortened(name))
		for n := 1; more && n <= maxNumber; n++ {
			more = yield(shortened(stem + strconv.Itoa(n) + ext))
		}
		if more {
			yield(shortened(stem + uuid + ext))
		}
	}
}
