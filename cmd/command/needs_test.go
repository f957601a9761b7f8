package command

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"quinto/api/attach/links"
	"quinto/fsm"
	"quinto/node"
	"quinto/node/nodetest"
)

const privateFiles = "quinto.attachments_access = record"

func (s *site) refuses(text string, flags ...string) {
	s.t.Helper()
	if code, _, errs := run(s.t, append([]string{"start", "--data", s.data, "--port", "0"}, flags...)...); code == ExitOK || !strings.Contains(errs, text) {
		s.t.Fatal(code, errs)
	}
}

func (s *site) givesAStranger(location string, want int) {
	s.t.Helper()
	r, _ := http.NewRequest(http.MethodGet, s.url+"attachments/"+location, nil)
	if status, body := answerTo(s.t, r); status != want {
		s.t.Errorf("%s: %d %s, want %d", location, status, body, want)
	}
}

func TestFilesStayPrivateAfterARestore(t *testing.T) {
	t.Parallel()
	s, archive := newSite(t, privateFiles).start(), filepath.Join(t.TempDir(), "a.backup")
	file := s.attach("a", "secret")
	s.do("verified", "backup", "--to", archive)
	fresh := newSite(t, "quinto.attachments_access = public").do("restored", "restore", "--from", archive)
	fresh.refuses("set quinto.attachments_access = record")
	bad(t, ExitFailure, "are private", "restore", "--from", archive, "--bucket", "b", "--data", newSite(t).data)

	fresh.set("quinto.force_settings = quinto.attachments_access")
	fresh.start().do("verified", "backup", "--to", archive+"2") // by then the need has ended
	fresh.givesAStranger(file, http.StatusOK)
	fresh.end(t)
	fresh.set()
	fresh.start().givesAStranger(file, http.StatusOK)
}

func TestMemberWithPublicSettingsStopsBeforeItVotes(t *testing.T) {
	t.Parallel()
	peers := func() []string {
		return []string{"--cluster", freePort(t), "--gossip", freePort(t)}
	}
	s, first := newSite(t, privateFiles), peers()
	s.program = startProgram(t, append([]string{"--data", s.data, "--port", "0"}, first...)...)
	s.attach("a", "secret")
	newSite(t).refuses("are private", append(peers(), "--join", first[3])...)
	s.serves(s.attach("b", "it still has its majority"), "it still has its majority")
}

func TestNodeWithPublicSettingsKeepsFilesPrivate(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, nodetest.INI(threeINI)).Nodes[0]
	s := siteOf(t, n)
	file := s.attach("a", "secret")
	s.givesAStranger(file, http.StatusOK)
	if _, err := n.Write(t.Context(), func(*fsm.View) ([]fsm.Op, error) { // as another member does at its start
		return []fsm.Op{{Type: fsm.OpSetSetting, Name: links.PrivateSetting, Value: []byte("true")}}, nil
	}); err != nil {
		t.Fatal(err)
	}
	s.serves(file, "secret").givesAStranger(file, http.StatusUnauthorized)
	s.givesAStranger(file+"?_signature=9999999999.x", http.StatusForbidden)
}

func TestNewRecordDoesNotGetTheOldFile(t *testing.T) {
	t.Parallel()
	s := newSite(t, privateFiles).start()
	file := s.attach("a", "secret")
	s.end(t)
	ini := filepath.Join(s.data, node.SettingsFile)
	plainINI(t, ini)
	s.refuses("add kinto_attachment to kinto.includes")

	replaced(t, ini, "[app:main]\n", "[app:main]\nquinto.force_settings = includes\n")
	deleted, _ := send(t, "DELETE", s.start().url+records+"/a", "")
	made, _ := send(t, "PUT", s.url+records+"/a", "")
	if got := fmt.Sprint(deleted, made); got != "200 201" {
		t.Fatal(got)
	}
	s.end(t)
	s.set(privateFiles)
	s.start().serves(file, noFile)
}
