package resource

import (
	"context"

	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/api/search"
)

// Search prepares a search for records, on a view as fresh as r asks for. The caller closes it.
// refusal is the answer if the request is refused; otherwise nil.
func (s *Service) Search(ctx context.Context, r *protocol.Request) (found *search.Search, refusal *protocol.Response) {
	found, err := s.search(ctx, r)
	if err != nil {
		return nil, s.refuse(ctx, err)
	}
	return found, nil
}

func (s *Service) search(ctx context.Context, r *protocol.Request) (*search.Search, error) {
	if !query.ValidUTF8(r.Query) {
		return nil, protocol.QueryEncoding(r.Query)
	}
	if err := protocol.CheckAccept(r); err != nil {
		return nil, err
	}
	fresh, err := s.freshnessFor(r)
	if err != nil {
		return nil, err
	}
	v, err := s.node.View(ctx, fresh.Freshness)
	if err != nil {
		return nil, err
	}
	var found *search.Search
	who, _, err := s.identify(ctx, r, v, "")
	if err == nil {
		found, err = search.New(r, s.Planner, v, who, s.cfg.Auth.UserIDSecret)
	}
	if s.recordUnplanned(ctx, r, who, err); err != nil {
		v.Close()
		return nil, err
	}
	return found, nil
}
