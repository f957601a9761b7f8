package links

import (
	"slices"
	"strings"
	"testing"

	"quinto/fsm"
	"quinto/plugins"
)

// loadRules takes settings as "name=value,name=value", without the prefix.
func loadRules(t *testing.T, settings string) (*Rules, error) {
	values := map[string]string{}
	s := plugins.Settings{Lookup: func(name string) (string, bool) { text, ok := values[name]; return text, ok }}
	for pair := range strings.SplitSeq(settings, ",") {
		name, value, _ := strings.Cut(pair, "=")
		values[prefix+name], s.Names = value, append(s.Names, prefix+name)
	}
	p := new(Rules)
	return p, p.Provision(t.Context(), s)
}

func TestLocations(t *testing.T) {
	for _, tc := range [][3]string{
		{"", "Cat.JPG", "U.jpg"},
		{"", "кот.jpg", "U.jpg"},
		{"", ".jpg", "U"},
		{"randomize=false", " un  été?#.Txt_", "un_ete.Txt"},
		{"randomize=false", "..／..／x.txt", "x.txt"},
		{"randomize=false", "кот", "U"},
		{"randomize=false", "填报.pdf", "U.pdf"},
		{"randomize=false", strings.Repeat("x", 300) + ".txt", strings.Repeat("x", 251) + ".txt"},
		{"base_url=https://cdn/files,folder=/{bucket_id}/{collection_id}/{id}/", "a.txt", "https://cdn/files/b/c/r/U.txt"},
		{"filename_pattern={datetime}-{rid}-{filename}", "a.txt", "19700101000001-r-U.txt"},
		{"folder=all,resources.b.randomize=false,resources.b.c.folder=own,resources.b.d.folder=other", "a.txt", "own/a.txt"},
		{"resources.c.randomize=false", "a.txt", "U.txt"},
	} {
		p, err := loadRules(t, tc[0])
		if err != nil {
			t.Fatal(err)
		}
		all := slices.Collect(p.Locations("/buckets/b/collections/c/records/r", tc[1], "U", 1000))
		if p.URL(all[0]) != tc[2] || !strings.Contains(all[len(all)-1], "-U") {
			t.Errorf("%q: from %s to %s", tc, all[0], all[len(all)-1])
		}
	}
}

func TestEveryLocationCanBeExportedAsAPath(t *testing.T) {
	p, err := loadRules(t, "randomize=false,folder={id},filename_pattern={rid}-{filename}")
	if err != nil {
		t.Fatal(err)
	}
	long, seen := strings.Repeat("x", 300), map[string]bool{}
	for location := range p.Locations(fsm.Path("/buckets/b/collections/c/records/"+long), long+".txt", "U", 0) {
		if folder, name, _ := strings.Cut(location, "/"); len(folder) > maxName || len(name) > maxName || seen[location] {
			t.Fatal(location)
		}
		seen[location] = true
	}
}

func TestExtensions(t *testing.T) {
	for _, tc := range [][3]string{
		{"", "a.JPG a.exe.txt .a.txt", ".jpg ..jpg jpg a.txt.exe a."},
		{"extensions=images+exe FOO", "a.png a.exe a.foo", "a.txt"},
		{"extensions=any", "a a.exe", ""},
	} {
		p, err := loadRules(t, tc[0])
		if got := slices.DeleteFunc(strings.Fields(tc[1]+" "+tc[2]), p.Allows); err != nil || strings.Join(got, " ") != tc[2] {
			t.Errorf("%q refuses %q: %v", tc[0], got, err)
		}
	}
}

func TestSettingsThatStopTheStart(t *testing.T) {
	for _, setting := range []string{"aws.bucket_name=x", "gcloud.credentials=x", "resources.b=1", "resources.b.c.d.randomize=true", "resources.b.extensions=any",
		"resources.b.max_size=x", "randomize=perhaps", "mimetypes=.ftl", "folder={rid}", "folder=a/../b", "filename_pattern={filename}?x"} {
		name, _, _ := strings.Cut(setting, "=")
		if _, err := loadRules(t, setting); err == nil || !strings.HasPrefix(err.Error(), prefix+name+":") {
			t.Errorf("%s: %v", setting, err)
		}
	}
}
