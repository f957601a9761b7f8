package openapi

// addQueries adds to an operation on records what Kinto's queries do not have. Only the OpenAPI
// document has it: in the Swagger document these operations are exactly Kinto's.
func addQueries(op object) {
	add := func(p object, description string) {
		p["description"] = description
		op["parameters"] = append(op["parameters"].([]any), p)
	}
	switch op["operationId"] {
	case "get_records":
		add(listParameter("_group"), "Up to three fields. The answer has a row with id, group and count for each of their values.")
		add(stringParameter("query", "_sum"), "A field to add up. The answer has rows with id, group, count, sum and summed.")
		fallthrough
	case "delete_records":
		const filters = `A JSON array of objects with filters, such as [{"status":"open"},{"min_priority":5}]. `
		add(stringParameter("query", "any"), filters+"At least one object must hold.")
		add(stringParameter("query", "all"), filters+"All objects must hold.")
		add(stringParameter("query", "none"), filters+"No object may hold.")
	}
}
