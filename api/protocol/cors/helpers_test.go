package cors_test

import "quinto/api/internal/apitest"

const records = apitest.Records
