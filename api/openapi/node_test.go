package openapi_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi2"
	"github.com/getkin/kin-openapi/openapi2conv"
	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"quinto/node/nodetest"
	"quinto/plugins/kit/mailer/mailtest"
	_ "quinto/plugins/standard"
)

// ini turns on everything that has a description.
const ini = `[app:main]
kinto.userid_hmac_secret = s3cr3t
kinto.includes = kinto.plugins.accounts kinto.plugins.openid kinto.plugins.history kinto.plugins.flush
  kinto.plugins.counters kinto_attachment kinto_changes quinto.people quinto.plugins.push quinto.webhooks
kinto.experimental_permissions_endpoint = true
kinto.bucket_create_principals = system.Authenticated
kinto.account_create_principals = system.Everyone
kinto.changes.resources = /buckets/b
kinto.mail.default_sender = tasks@app.example
multiauth.policies = account basicauth
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
quinto.attachments_access = record
quinto.app_urls = https://app.example/*
quinto.passkey_origins = https://app.example
quinto.push_subject = mailto:operator@app.example
quinto.request_timeout_seconds = 120
quinto.admin_principals = ROOT
quinto.cluster_principals = ROOT
kinto.user-data_delete_principals = ROOT
`

// The credentials of an account, and of the administrator.
const (
	ann  = "ann:a long password"
	root = "root:s3cr3t"
)

// exchange is a request and its answer.
type exchange struct {
	operation      string
	request        *http.Request
	response       *http.Response
	sent, received []byte
}

// client keeps what it sends and gets.
type client struct {
	t         *testing.T
	url       string
	user      string // name:password
	routes    map[string]*routers.Route
	exchanges []exchange
}

// send calls an operation. The target has the values of the parameters in its path, separated by
// spaces, and then perhaps a query. headers are pairs of a name and a value.
func (c *client) send(status int, operation, target, body string, headers ...string) exchange {
	c.t.Helper()
	route := c.routes[operation]
	if route == nil {
		c.t.Fatalf("the document has no operation %s", operation)
	}
	values, query, _ := strings.Cut(target, "?")
	path := route.Path
	for value := range strings.FieldsSeq(values) {
		path = strings.Replace(path, parameter.FindString(path), value, 1)
	}
	e := c.do(route.Method, strings.TrimSuffix(path[1:]+"?"+query, "?"), body, headers...)
	if e.response.StatusCode != status {
		c.t.Errorf("%s: %d %s, want %d", operation, e.response.StatusCode, e.received, status)
	}
	e.operation = operation
	c.exchanges = append(c.exchanges, e)
	return e
}

var parameter = regexp.MustCompile(`\{(\w+)\}`)

func (c *client) do(method, path, body string, headers ...string) (e exchange) {
	c.t.Helper()
	var err error
	if e.request, err = http.NewRequestWithContext(c.t.Context(), method, c.url+path, strings.NewReader(body)); err != nil {
		c.t.Fatal(err)
	}
	if e.sent = []byte(body); body != "" {
		e.request.Header.Set("Content-Type", "application/json")
	}
	if c.user != "" {
		e.request.Header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(c.user)))
	}
	for pair := range slices.Chunk(headers, 2) {
		e.request.Header.Set(pair[0], pair[1])
	}
	if e.response, err = http.DefaultTransport.RoundTrip(e.request); err != nil {
		c.t.Fatal(err)
	}
	defer e.response.Body.Close()
	if e.received, err = io.ReadAll(e.response.Body); err != nil {
		c.t.Fatal(err)
	}
	return e
}

// text returns the first string of this name in the answer.
func (e exchange) text(name string) string {
	if found := regexp.MustCompile(`"` + name + `":"([^"]*)"`).FindSubmatch(e.received); found != nil {
		return string(found[1])
	}
	return "none"
}

// load returns the operations of a valid document by their ids.
func load(t *testing.T, text []byte) map[string]*routers.Route {
	t.Helper()
	doc, err := openapi3.NewLoader().LoadFromData(text)
	if err == nil {
		err = doc.Validate(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	routes := map[string]*routers.Route{}
	for path, item := range doc.Paths.Map() {
		for method, op := range item.Operations() {
			routes[op.OperationID] = &routers.Route{Spec: doc, Path: path, PathItem: item, Method: method, Operation: op}
		}
	}
	return routes
}

// check returns how a request or its answer differs from the description.
func (e exchange) check(route *routers.Route) error {
	ctx, params := e.request.Context(), map[string]string{}
	pattern := regexp.MustCompile("^/v1" + parameter.ReplaceAllString(route.Path, "(?P<$1>.+)") + "$")
	for i, value := range pattern.FindStringSubmatch(e.request.URL.Path) {
		params[pattern.SubexpNames()[i]] = value
	}
	request := e.request.Clone(ctx)
	request.Body = io.NopCloser(bytes.NewReader(e.sent))
	options := &openapi3filter.Options{IncludeResponseStatus: true, SkipSettingDefaults: true, AuthenticationFunc: openapi3filter.NoopAuthenticationFunc}
	in := &openapi3filter.RequestValidationInput{Request: request, PathParams: params, Route: route, Options: options}
	if err := openapi3filter.ValidateRequest(ctx, in); err != nil {
		return err
	}
	if status := e.response.StatusCode; status < 400 && route.Operation.Responses.Status(status) == nil && route.Operation.Responses.Len() > 1 {
		return fmt.Errorf("the status %d is not described", status) // the default is for errors
	}
	return openapi3filter.ValidateResponse(ctx, &openapi3filter.ResponseValidationInput{RequestValidationInput: in, Options: options,
		Status: e.response.StatusCode, Header: e.response.Header, Body: io.NopCloser(bytes.NewReader(e.received))})
}

// differences returns a line for each exchange that the operations do not describe.
func differences(routes map[string]*routers.Route, exchanges []exchange) (all []string) {
	for _, e := range exchanges {
		if err := e.check(routes[e.operation]); err != nil {
			all = append(all, fmt.Sprintf("%s: %v", e.operation, err))
		}
	}
	return all
}

// plantedFaults are wrong descriptions: a change to the document, and the operation that shows it.
var plantedFaults = []struct{ old, new, operation string }{
	{`"size":{"type":"integer"}`, `"size":{"type":"string"}`, "create_attachment"},
	{`"required":["data","searched"]`, `"required":["data","found"]`, "search_records"},
	{`"enum":["1.0.0"]`, `"enum":["2.0.0"]`, "create_upload"},
	{`"Upload-Offset":{"schema":{"type":"integer"}}`, `"Upload-Offset":{"schema":{"type":"boolean"}}`, "continue_upload"},
	{`"required":["requests"]`, `"required":["parts"]`, "batch"},
	{`"required":["code","errno","error"]`, `"required":["code","errno","reason"]`, "get_record"},
	{`"206":`, `"207":`, "download_attachment"},
}

// Both documents are valid. Each operation is called on a node, and the request and the answer are
// as the document in OpenAPI 3.1 says. Kinto's own asks more of answers than Kinto's answers have.
func TestTheDocumentDescribesWhatANodeDoes(t *testing.T) {
	openapi3filter.RegisterBodyDecoder("application/offset+octet-stream", openapi3filter.FileBodyDecoder)
	id := hmac.New(sha256.New, []byte("s3cr3t"))
	id.Write([]byte(root))
	settings := strings.ReplaceAll(ini, "ROOT", fmt.Sprintf("basicauth:%x", id.Sum(nil))) + mailtest.Open(t).INI()
	c := &client{t: t, url: nodetest.Start(t, nodetest.INI(settings)).Nodes[0].URL()}

	var kintos openapi2.T
	if err := json.Unmarshal(c.do("GET", "__api__", "").received, &kintos); err != nil {
		t.Fatal(err)
	}
	if converted, err := openapi2conv.ToV3(&kintos); err != nil {
		t.Error(err)
	} else if err := converted.Validate(t.Context()); err != nil {
		t.Error(err)
	}
	document := c.do("GET", "__api__?openapi=3.1", "").received
	c.routes = load(t, document)

	for _, call := range []func(*client){callObjects, callReads, callFiles, callUsers, callOperator, callDeletions} {
		call(c)
	}
	for _, id := range slices.Sorted(maps.Keys(c.routes)) {
		if !slices.ContainsFunc(c.exchanges, func(e exchange) bool { return e.operation == id }) {
			t.Errorf("%s is never called: add it to calls_test.go", id)
		}
	}
	for _, line := range differences(c.routes, c.exchanges) {
		t.Error(line)
	}
	for _, fault := range plantedFaults {
		wrong := load(t, bytes.ReplaceAll(document, []byte(fault.old), []byte(fault.new)))
		calls := slices.DeleteFunc(slices.Clone(c.exchanges), func(e exchange) bool { return e.operation != fault.operation })
		if len(differences(wrong, calls)) == 0 {
			t.Errorf("%s in place of %s is not found", fault.new, fault.old)
		}
	}
}
