package plan_test

import "quinto/api/internal/apitest"

const (
	collection = apitest.Collection
	records    = apitest.Records
)
