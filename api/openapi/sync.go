package openapi

import "strings"

// addSync adds the header Quinto-Sync, and what it asks for, to batches and to the writes of a
// record. As with addQueries, only the OpenAPI document has it.
func addSync(path, method string, op object) {
	record := strings.HasSuffix(strings.TrimSuffix(path, "/attachment"), "/records/{id}")
	if method == "get" || method == "head" || !record && path != "/batch" {
		return
	}
	header := stringParameter("header", "Quinto-Sync")
	header["pattern"] = "^(1|retry=[0-9]{1,18}-[0-9a-f]{8})$"
	header["description"] = "Asks for Quinto-History and Quinto-Replaced. With retry=REVISION-HISTORY, the request was perhaps sent before: " +
		"a write that cannot be repeated safely gets a 409."
	parameters, _ := op["parameters"].([]any)
	op["parameters"] = append(parameters, header)
	for status, r := range op["responses"].(object) {
		if !strings.HasPrefix(status, "2") {
			continue
		}
		headers, _ := r.(object)["headers"].(object)
		if headers == nil {
			headers = object{}
		}
		headers["Quinto-History"] = object{"type": "string", "description": "The mark of the history, then MARK=REVISION for what it contains of earlier ones."}
		if record {
			headers["Quinto-Replaced"] = object{"type": "string", "description": "The last_modified of the record before (0: none) and after the write."}
		}
		r.(object)["headers"] = headers
	}
}
