package node

import (
	"context"
	"encoding/json"
	"io"

	"quinto/node/model"
)

// requestCall sends one request to the API, as the local administrator.
var requestCall = callWith(CallRequest, func(ctx context.Context, n *Node, q model.Request, out io.Writer) error {
	if n.resources == nil {
		return ErrStopped
	}
	answer, err := model.OverHTTP(n.Client(adminUser), n.URL(), "")(ctx, q)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(answer)
})
