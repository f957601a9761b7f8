package attach_test

import (
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestRangesAndConditions(t *testing.T) {
	const all = "0123456789"
	s := open(t, 1, "kinto.attachment.folder = {bucket_id}/a+b")
	posted := s.post(file("é.png", all))
	at, etag := posted.file(), `"`+posted.field("hash")+`"`
	s.do("GET", at, "", nobody, "Origin: http://app").is(200, all).want(200, "Etag: "+etag, "Content-Type: image/png", "nosniff", "default-src 'none'; sandbox",
		"inline; filename*=utf-8''%C3%A9.png", "Access-Control-Allow-Origin: *", "Content-Range, Content-Disposition", "Cache-Control: no-cache")
	s.do("HEAD", at, "", "Range: bytes=1-2").want(200, "Content-Length: 10", "Accept-Ranges: bytes")
	for span, want := range map[string]string{"0-0": "0", "2-4": "234", "7-": "789", "-2": "89", "-20": all, "8-99999999999999999999": "89"} {
		s.do("GET", at, "", "Range: bytes="+span, "If-Range: "+etag).is(206, want).want(206, "bytes "+want[:1]+"-"+want[len(want)-1:]+"/10")
	}
	for _, span := range []string{"10-", "10-11", "-0"} {
		s.do("GET", at, "", "Range: bytes="+span).want(416, "Content-Range: bytes */10")
	}
	for _, span := range []string{"4-2", "0-1,3-4", "-", "a-", "1--2"} {
		s.do("GET", at, "", "Range: bytes="+span).is(200, all)
	}
	s.do("GET", at, "", "Range: bytes=1-2", "If-Range: W/"+etag, `If-None-Match: "other"`, "If-Match: "+etag).is(200, all)
	s.do("GET", at, "", `If-None-Match: "other", W/`+etag).want(304, etag)
	s.do("GET", at, "", `If-Match: "other"`).want(412)
	s.do("OPTIONS", at, "", "Origin: http://app", "Access-Control-Request-Method: GET", "Access-Control-Request-Headers: if-range").want(200, "if-range")
	s.do("PUT", at, "a").want(405, "Allow: GET, HEAD, OPTIONS")
	s.do("GET", s.post(file("empty.txt", "")).file(), "", "Range: bytes=0-").is(200, "")
	s.do("GET", at, "").want(404, "no-store")
}

func TestPrivateFilesAndSignedLinks(t *testing.T) {
	s := open(t, 1, "quinto.attachments_access = record", "quinto.attachments_cache_control = public", "kinto.attachment.randomize = false")
	at := s.post(file("a.txt", "secret")).file()
	ask := strings.Replace(at, "attachments", "attachment-links", 1)
	for _, path := range []string{at, ask} {
		s.do("GET", path, "", nobody, "If-None-Match: *").want(401)
		s.do("HEAD", path, "", bob).want(403)
	}
	s.do("GET", at, "").is(200, "secret").want(200, "Cache-Control: private")
	link := s.do("GET", ask, "").want(200, "no-store").field("url")
	s.do("GET", link, "", nobody).is(200, "secret").want(200, "Cache-Control: private")
	s.do("GET", strings.Replace(link, "=", "=9", 1), "", nobody).want(403)
	s.do("GET", strings.Replace(link, "attachments", "attachment-links", 1), "", nobody).want(401) // a link does not renew itself
	s.post(file("a.txt", "secret")).want(200)
	s.do("GET", link, "", nobody).want(403)
}

func TestALinkCanLastAsLongAsAFilm(t *testing.T) {
	s := open(t, 1, "quinto.attachments_access = record", "quinto.attachments_link_seconds = 7200")
	ask := strings.Replace(s.post(file("a.txt", "secret")).file(), "attachments", "attachment-links", 1)
	_, signature, _ := strings.Cut(s.do("GET", ask, "").field("url"), "=")
	end, _, _ := strings.Cut(signature, ".")
	until, err := strconv.ParseInt(end, 10, 64)
	s.must(err)
	if left := time.Until(time.Unix(until, 0)); left < 119*time.Minute || left > 125*time.Minute {
		t.Errorf("it lasts %v", left)
	}
}

func TestADamagedFileIsNotDelivered(t *testing.T) {
	for _, size := range []int{10, 1 << 20} {
		s := open(t, 1, "quinto.attachments_log_bytes = 0")
		at := s.post(file("a.txt", strings.Repeat("a", size))).file()
		s.must(os.WriteFile(s.stored()[0], []byte("b"+strings.Repeat("a", size-1)), 0o600))
		got, err := http.Get(s.next(at))
		s.must(err)
		if _, err = io.Copy(io.Discard, got.Body); err == nil && got.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("%d bytes: %s", size, got.Status)
		}
		_ = got.Body.Close()
	}
}

func TestTextsHaveACharsetAndSoundsAPlayer(t *testing.T) {
	s := open(t, 1, "kinto.attachment.extensions = any")
	send := func(media string) answer {
		return s.post(part("attachment", "; filename=a(1)\r\nContent-Type: "+media, "a"))
	}
	for sent, want := range map[string]string{"text/plain": "text/plain; charset=utf-8", `text/plain; charset="a, text/html"`: "text/plain; charset=utf-8",
		`text/plain; format=flowed; charset="Shift_JIS"`: "text/plain; charset=shift_jis", "text/csv;charset=latin1": "text/csv; charset=latin1",
		"text/css; charset=utf-8": "application/octet-stream"} {
		posted := send(sent)
		if got := s.do("GET", posted.file(), "").Header.Get("Content-Type"); got != want || strings.Contains(posted.field("mimetype"), ";") {
			t.Errorf("%s: served as %s, and the record has %s", sent, got, posted.field("mimetype"))
		}
	}
	at := send("audio/wav").file()
	s.do("GET", at, "").want(200, "nosniff", "media-src 'self'; sandbox allow-same-origin")
	s.do("GET", at, "", "If-None-Match: *").want(304, "sandbox allow-same-origin") // it replaces the header that the browser has kept
}

func TestATextInACodePageIsNotCalledUTF8(t *testing.T) {
	s := open(t, 1)
	for text, want := range map[string]string{"K\xf6ln": "text/plain", strings.Repeat("€", 2000): "text/plain; charset=utf-8"} {
		at := s.post(part("attachment", "; filename=a.txt\r\nContent-Type: text/plain", text)).file()
		if got := s.do("GET", at, "").is(200, text).Header.Get("Content-Type"); got != want {
			t.Errorf("%.9q: %s", text, got)
		}
	}
}
