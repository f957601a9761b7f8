package api

import (
	"encoding/json"
	"fmt"

	"github.com/valyala/fasthttp"

	"quinto/api/openapi"
)

// fileOperations describe downloads, signed links and resumable uploads. Package plan describes the
// attachment of a record. public says that a download needs no user.
func fileOperations(public bool) []openapi.Operation {
	const (
		uploads = "/buckets/{bucket_id}/collections/{collection_id}/records/{id}/attachment/uploads"
		upload  = uploads + "/{upload_id}"
		binary  = `"schema":{"type":"string","format":"binary"}`
		offset  = `"headers":{"Upload-Offset":{"type":"integer"}}`
		tus     = `{"in":"header","name":"Tus-Resumable","type":"string","enum":["1.0.0"],"required":true}`
	)
	header := func(name, kind string, required bool) string {
		return fmt.Sprintf(`{"in":"header","name":%q,"type":%q,"required":%t}`, name, kind, required)
	}
	operation := func(method, path, id, responses string, parameters ...string) openapi.Operation {
		o := openapi.Operation{Method: method, Path: path, ID: id, Tag: "Attachment",
			Responses: openapi.WithErrorSchema(json.RawMessage(`{` + responses + `,"default":{"description":"The request was refused."}}`))}
		for _, p := range parameters {
			o.Parameters = append(o.Parameters, json.RawMessage(p))
		}
		return o
	}
	download := operation(fasthttp.MethodGet, "/attachments/{location}", "download_attachment",
		`"200":{"description":"The file. Its location may have slashes.",`+binary+`},"206":{"description":"The range.",`+binary+`},"304":{"description":"The file is the same."}`,
		header("Range", "string", false), header("If-Range", "string", false), header("If-Match", "string", false), header("If-None-Match", "string", false),
		`{"in":"query","name":"_signature","type":"string","description":"From a signed link, in place of a user."}`)
	download.Open, download.Produces = public, "*/*"
	piece := operation(fasthttp.MethodPatch, upload, "continue_upload", `"204":{"description":"The bytes are stored.",`+offset+`}`,
		tus, header("Upload-Offset", "integer", true), `{"in":"body","name":"bytes","required":true,`+binary+`}`)
	piece.Consumes = []string{"application/offset+octet-stream"}
	return []openapi.Operation{download, piece,
		operation(fasthttp.MethodGet, "/attachment-links/{location}", "get_attachment_link", `"200":{"description":"A link that needs no user, for some seconds.",`+
			`"schema":{"type":"object","required":["url","expires_in"],"properties":{"url":{"type":"string"},"expires_in":{"type":"integer"}}}}`),
		operation(fasthttp.MethodPost, uploads, "create_upload", `"201":{"description":"A resumable upload has begun.","headers":{"Location":{"type":"string"}}}`,
			tus, header("Upload-Length", "integer", true), header("Upload-Metadata", "string", true)),
		operation(fasthttp.MethodHead, upload, "get_upload", `"200":{"description":"How far the upload is.",`+offset+`}`, tus),
		operation(fasthttp.MethodDelete, upload, "delete_upload", `"204":{"description":"The upload is given up."}`, tus),
	}
}
