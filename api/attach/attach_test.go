package attach

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"quinto/api/attach/links"
	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

func TestAUsersFurtherUploadsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := userLimiter{most: 1, users: map[fairqueue.Client]*queue{}}
		for _, step := range []struct {
			user          string
			keeps, waited time.Duration
			err           error
		}{{"a", 3, 0, nil}, {"b", 1, 0, nil}, {"a", 20, 3, nil}, {"a", 0, 10, fsm.ErrOverloaded}} {
			ctx, cancel := context.WithTimeout(t.Context(), 10)
			begun := time.Now()
			leave, err := all.enter(ctx, fairqueue.By("", step.user))
			if cancel(); !errors.Is(err, step.err) || time.Since(begun) != step.waited {
				t.Fatalf("%v: %v after %s", step, err, time.Since(begun))
			}
			if err == nil {
				time.AfterFunc(step.keeps, leave)
			}
		}
		time.Sleep(time.Second)
		if synctest.Wait(); len(all.users) > 0 {
			t.Errorf("left: %v", all.users)
		}
	})
}

// Nodes of other releases check the same signatures.
func TestSignatures(t *testing.T) {
	const signature = "1000._jt2CHV8QZ7Gje8ijavIroYEtq7UKB_Vw4rf7JNtlZY"
	early, late := time.Unix(999, 0), time.Unix(1000, 0)
	if !verify("secret", "file", signature, early) {
		t.Errorf("the signature is now %s", sign("secret", "file", 1000))
	}
	if verify("secret", "file", signature, late) || verify("other", "file", signature, early) || verify("secret", "other", signature, early) {
		t.Error("a signature holds too late, or for another service or file")
	}
}

func TestNoFileRunsAsAPageOfTheServer(t *testing.T) {
	for sent, want := range map[string]string{
		"video/mp4":                "video/mp4 inline",
		"text/html":                "text/html attachment",
		"image/svg+xml":            "image/svg+xml attachment",
		"audio/x+xml":              "audio/x+xml attachment",
		"Application/X-JavaScript": anyBytes + " attachment",
		"text/css":                 anyBytes + " attachment",
		"video/mp4, text/html":     anyBytes + " attachment",
	} {
		if media, disposition := presentation(&links.Row{Type: sent, Filename: `a"b`}); media+" "+disposition != want+`; filename="a\"b"` {
			t.Errorf("%s: %s, %s", sent, media, disposition)
		}
	}
}

func TestOnlyPlayersKeepTheirOrigin(t *testing.T) {
	for sent, want := range map[string]string{"audio/wav": playerPolicy, "Video/WebM; codecs=vp9": playerPolicy, "text/html": filePolicy,
		"image/svg+xml": filePolicy, "video/svg+xml": filePolicy, "audio/x+xml; charset=utf-8": filePolicy, "video/javascript": filePolicy,
		"video/mp4, text/html": filePolicy, "application/pdf": filePolicy, "text/plain": filePolicy, anyBytes: filePolicy, "": filePolicy} {
		if media, _ := presentation(&links.Row{Type: sent, Filename: "a.svg"}); policy(media) != want {
			t.Errorf("%s: %s", sent, policy(media))
		}
	}
	if media, disposition := presentation(&links.Row{Type: anyBytes, Filename: "a.SVG"}); media != "image/svg+xml" || !strings.HasPrefix(disposition, "attachment") {
		t.Errorf("an SVG without its type: %s, %s", media, disposition)
	}
}

func TestAVideoWithoutItsTypePlays(t *testing.T) {
	if media, disposition := presentation(&links.Row{Type: anyBytes, Filename: "a.MP4"}); media != "video/mp4" || !strings.HasPrefix(disposition, "inline") {
		t.Errorf("%s, %s", media, disposition)
	}
}

func TestNamesAreReadAsFormsWriteThem(t *testing.T) {
	for params, want := range map[string]string{
		`filename="27%22 monitor.txt"`:                       `27" monitor.txt`,
		`filename="27\" monitor.txt"`:                        `27" monitor.txt`,
		`filename="27" monitor.txt"`:                         `27" monitor.txt`,
		`filename=photo(1).png`:                              "photo(1).png",
		`FileName = Grüße 1.txt ; size=3;`:                   "Grüße 1.txt",
		`filename="a; name=b; 100%25.txt"`:                   "a; name=b; 100%25.txt",
		`filename="C:\(1).txt"`:                              `C:\(1).txt`,
		`filename*=UTF-8''%C3%A9(%2522).txt; filename=e.txt`: "é(%22).txt",
		`filename="=?utf-8?B?w6kudHh0?="`:                    "é.txt",
		`filename*=bad; filename=e.txt`:                      "e.txt",
	} {
		if name, filename := readDisposition(`form-data; name="attachment"; ` + params); name != "attachment" || filename != want {
			t.Errorf("%s: %q, %q", params, name, filename)
		}
	}
}

func FuzzHeaders(f *testing.F) {
	f.Add("bytes=1-2", uint32(5))
	f.Add("filename YS9iLnR4dA==,type YS9i", uint32(0))
	f.Add(`multipart/form-data; boundary="x"`, uint32(0))
	f.Fuzz(func(t *testing.T, text string, size uint32) {
		if first, end, ok := parseRange(text, int64(size)); ok && (first < 0 || end > int64(size)) {
			t.Errorf("range %d to %d", first, end)
		}
		if name, _, err := readMetadata(text); err == nil && (name == "" || strings.ContainsAny(name, `/\`)) {
			t.Errorf("filename %q", name)
		}
		readDisposition(text)
		if boundary, err := boundaryOf(text); err == nil && boundary == "" {
			t.Error("no boundary")
		}
		if media, disposition := presentation(&links.Row{Type: text, Filename: text}); disposition == "" || strings.ContainsAny(media+disposition, "\r\n\x00") {
			t.Errorf("headers %q, %q", media, disposition)
		}
	})
}
