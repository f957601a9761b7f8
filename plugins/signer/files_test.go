package signer

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quinto/api/attach/links"
	"quinto/cmd/command"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// backedUp makes an archive, and returns a function that restores from it with an exit code.
func (s *site) backedUp() (restore func(want int, flags ...string) []byte) {
	run := func(want int, args ...string) []byte {
		s.Helper()
		var out, errs bytes.Buffer
		if code := command.Main(s.Context(), slices.Concat(args, s.Flags(0)), &out, &errs); code != want {
			s.Fatalf("%v: exit code %d, want %d: %s%s", args, code, want, &out, &errs)
		}
		return out.Bytes()
	}
	archive := filepath.Join(s.TempDir(), "a.backup")
	run(command.ExitOK, "backup", "--to", archive)
	return func(want int, flags ...string) []byte {
		s.Helper()
		return run(want, append([]string{"restore", "--from", archive}, flags...)...)
	}
}

func TestARestoredDraftDoesNotReplaceAPublishedFile(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		s := open(t, "attachment.randomize", "false")
		file := s.upload("a", "draft")
		restore := s.backedUp()
		s.upload("a", "approved")
		if s.publish(); deleted {
			s.do(200, "ed", "DELETE", workspace, "")
		}
		out := restore(command.ExitFailure, "--overwrite", "--bucket=main-workspace")
		s.has(s.do(200, "", "GET", file, ""), "approved")
		s.has(out, "/records/a needs the other file at its location")
		s.has(s.ask(403, "ed", toReview), "another hash")
	}
}

func TestAFileIsRestoredTogetherWithItsCopies(t *testing.T) {
	s := open(t, "attachment.randomize", "false", "history.exclude_resources", "/"+workspace+" /buckets/main-preview /buckets/main")
	file := s.upload("a", "first")
	s.publish()
	restore := s.backedUp()
	for _, content := range []string{"second", "third"} { // the second frees the location
		s.upload("a", content)
		s.publish()
	}
	s.has(s.do(200, "", "GET", file, ""), "third")
	restore(command.ExitOK, "--overwrite", "--bucket=main-workspace", "--bucket=main-preview", "--bucket=main")
	s.has(s.do(200, "", "GET", file, ""), "first")
}

func TestARestoreOfCopiesReportsTheFilesThatItLeavesOut(t *testing.T) {
	s := open(t)
	file := s.upload("a", "text")
	s.publish()
	restore := s.backedUp()
	for _, bucket := range []string{workspace, "buckets/main-preview", "buckets/main"} {
		s.do(200, "admin", "DELETE", bucket, "")
	}
	s.has(restore(command.ExitOK, "--last-state", "--bucket=main"), "left out: 1 files", dst+"/records/a")
	if out := restore(command.ExitOK, "--last-state", "--bucket=main", "--bucket=main-workspace"); bytes.Contains(out, []byte("1 files")) {
		t.Errorf("%s", out)
	}
	s.has(s.do(200, "", "GET", file, ""), "text")
}

// No setting keeps such a file from the erasure of its sender, or opens it to the readers of the copy.
func TestAnUploadToAnotherCollectionCannotBePublished(t *testing.T) {
	for _, access := range []string{"public", "record"} {
		s := open(t, "attachment.keep_old_files", "true", "quinto.attachments_access", access)
		s.upload("a", "text")
		s.do(201, "ed", "PUT", src+"2", "")
		s.do(201, "ed", "PUT", src+"2/records/a", `{"data":`+string(s.get(src+"/records/a"))+`}`)
		s.has(s.do(403, "ed", "PATCH", src+"2", `{"data":{"status":"to-review"}}`), "another collection")
	}
}

func TestCollectionsFromKintoCanGoOnSharingAFile(t *testing.T) {
	s := open(t, "attachment.keep_old_files", "true")
	var c links.Change
	c.Keep(&links.Row{Location: "a.txt", Small: true, Record: "/" + dst + "2/records/a", User: links.ImportedUser})
	if _, err := s.Nodes[0].Write(s.Context(), func(*fsm.View) ([]fsm.Op, error) { return c.Ops(), nil }); err != nil {
		t.Fatal(err)
	}
	s.put("a", `{"attachment":{"location":"a.txt"}}`)
	s.publish()
	s.do(200, "ed", "DELETE", src+"/records/a", "")
	s.ask(200, "ed", toRollback)
	s.has(s.get(src+"/records/a"), "a.txt")
}

func TestAWrongHashIsNotPublished(t *testing.T) {
	s := open(t)
	s.upload("a", "text")
	file := member(s.get(src+"/records/a"), "attachment")
	s.put("b", `{"attachment":`+string(withText(file, "hash", digest(nil)))+`}`)
	s.has(s.ask(403, "ed", toReview), "another hash")
}

func TestARecordWhoseFileIsGoneCannotBePublished(t *testing.T) {
	s := open(t)
	s.upload("a", "text")
	s.publish()
	old := string(s.get(src + "/records/a"))
	s.do(200, "ed", "DELETE", src+"/records/a", "")
	s.publish()
	s.put("a", old)
	s.has(s.ask(403, "ed", toReview), "is gone")
	s.upload("a", "text")
	s.publish()
}

func TestAnUploadDoesNotTakeAPublishedLocation(t *testing.T) {
	s := open(t, "attachment.randomize", "false", "quinto.attachments_access", "record")
	file := s.upload("a", "text")
	location := text(member(s.get(src+"/records/a"), "attachment"), "location")
	s.do(200, "ed", "DELETE", src+"/records/a", "")
	s.put("a", `{"attachment":{"location":"`+location+`"}}`)
	s.publish()
	if s.upload("b", "draft") == file {
		t.Errorf("an unreviewed file is at %s", file)
	}
}

func TestRecordsThatWereImportedWithoutTheirFilesCanBeRolledBack(t *testing.T) {
	s := open(t)
	data := []byte(`{"attachment":{"hash":"` + strings.Repeat("0", 64) + `","location":"a.txt"}}`)
	s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + src + "/records/a", Data: data}, fsm.Op{Type: fsm.OpPut, Path: "/" + dst + "/records/a", Data: data})
	s.publish()
	s.do(200, "ed", "DELETE", src+"/records/a", "")
	s.ask(200, "ed", toReview)
	s.ask(200, "ed", toRollback)
	s.serves(pre, "a")
}

func TestAPublishedFileStaysAfterAChangeOfTheBaseURL(t *testing.T) {
	for _, bases := range [][3]string{ // before, after, and the folder
		{"https://cdn.example/files/", "https://cdn.example/", ""},
		{"https://cdn.example/", "https://cdn.example/files/", "files"},
		{"/files/", "https://cdn.example/", "{collection_id}"},
		{"//cdn.example/", "", "a/b/c"},
		{"files/", "", "files"},
	} {
		s := open(t, "attachment.base_url", bases[1], "attachment.folder", bases[2])
		location := strings.TrimPrefix(s.upload("a", "first"), "attachments/"+bases[1])
		data := canon.Delete(canon.Delete(s.get(src+"/records/a"), "id"), "last_modified")
		data = bytes.Replace(data, []byte(bases[1]+location), []byte(bases[0]+location), 1) // as it was before the change
		s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + src + "/records/a", Data: data})
		s.publish()
		s.upload("a", "second")
		s.has(s.do(200, "", "GET", "attachments/"+location, ""), "first")
		s.ask(200, "ed", toRollback)
		s.put("b", "{}")
		s.publish()
		s.has(s.do(200, "", "GET", "attachments/"+location, ""), "first")
		s.do(200, "ed", "DELETE", src+"/records/a", "")
		s.publish()
		s.do(404, "", "GET", "attachments/"+location, "")
	}
}

func TestAPathThatOnlyEndsLikeAFileDoesNotNameIt(t *testing.T) {
	s := open(t, "attachment.randomize", "false", "quinto.attachments_access", "record")
	s.put("b", `{"attachment":{"location":"https://example.com/img/a.txt"}}`)
	s.publish()
	s.do(401, "", "GET", s.upload("a", "draft"), "")
}

// strangerUploads has "eve" take the location a.txt for a record of her own, and returns the path of that file.
func (s *site) strangerUploads(content string) string {
	s.Helper()
	const own = "buckets/eve/collections/c"
	s.batch(200, "eve", part("PUT", "buckets/eve", "{}"), part("PUT", own, "{}"))
	form := "--b\r\nContent-Disposition: form-data; name=\"attachment\"; filename=\"a.txt\"\r\n\r\n" + content + "\r\n--b--\r\n"
	s.has(s.do(201, "eve", "POST", own+"/records/a/attachment", form), `"location":"a.txt"`)
	return "attachments/a.txt"
}

func TestAStrangersUploadBlocksNoReview(t *testing.T) {
	s := open(t, "attachment.randomize", "false", "quinto.attachments_access", "record")
	s.put("a", `{"attachment":{"location":"a.txt"}}`)
	file := s.strangerUploads("hers")
	s.publish()
	s.do(401, "", "GET", file, "")
	s.do(200, "ed", "DELETE", src+"/records/a", "")
	s.publish()
	s.has(s.do(200, "eve", "GET", file, ""), "hers")
	s.put("b", `{"attachment":{"hash":"`+strings.Repeat("0", 64)+`","location":"a.txt"}}`)
	s.has(s.ask(403, "ed", toReview), "is gone") // as without her
}

func TestAStrangersUploadBlocksNoRecordWhoseFileIsOnAnotherServer(t *testing.T) {
	for _, content := range []string{"other", "same"} {
		s := open(t, "attachment.randomize", "false", "quinto.attachments_access", "record")
		attachment := fmt.Sprintf(`"attachment":{"hash":"%x","location":"a.txt"}`, sha256.Sum256([]byte("same")))
		data := []byte("{" + attachment + "}")
		s.stage(fsm.Op{Type: fsm.OpPut, Path: "/" + src + "/records/a", Data: data}, fsm.Op{Type: fsm.OpPut, Path: "/" + dst + "/records/a", Data: data})
		file := s.strangerUploads(content)
		s.put("a", "{"+attachment+`,"n":1}`)
		s.publish()
		s.do(200, "ed", "DELETE", src+"/records/a", "")
		s.ask(200, "ed", toRollback)
		s.do(401, "", "GET", file, "")
		s.has(s.do(200, "eve", "GET", file, ""), content)
	}
}

func TestAStrangersCopyOfAFileBlocksNoRecordWithAURL(t *testing.T) {
	data := fmt.Sprintf(`{"attachment":{"hash":"%x","location":"https://cdn.example/a.txt"}}`, sha256.Sum256([]byte("same")))
	t.Run("review", func(t *testing.T) {
		s := open(t, "attachment.randomize", "false", "quinto.attachments_access", "record")
		s.put("a", data)
		file := s.strangerUploads("same")
		s.publish()
		s.do(401, "", "GET", file, "")
	})
	t.Run("rollback", func(t *testing.T) {
		s := open(t, "attachment.randomize", "false", "quinto.attachments_access", "record")
		s.put("a", data)
		s.publish()
		file := s.strangerUploads("same")
		s.do(200, "ed", "DELETE", src+"/records/a", "")
		s.ask(200, "ed", toRollback)
		s.do(200, "ed", "DELETE", src+"/records/a", "")
		s.publish()
		s.has(s.do(200, "eve", "GET", file, ""), "same")
	})
}

func TestAFileOfAnotherCollectionIsNamedInTwoReviews(t *testing.T) {
	s := open(t, "attachment.randomize", "false", "quinto.attachments_access", "record")
	file := s.strangerUploads("hers")
	s.put("a", `{"attachment":{"location":"a.txt"}}`)
	s.ask(200, "ed", toReview)
	s.put("a", `{}`)
	s.put("a", fmt.Sprintf(`{"attachment":{"hash":"%x","location":"a.txt"}}`, sha256.Sum256([]byte("hers"))))
	s.publish()
	s.do(401, "", "GET", file, "")
	s.do(403, "ed", "GET", file, "")
}
