package search_test

import "quinto/api/internal/apitest"

const records = apitest.Records
