package localstack

import "context"

// Buckets returns the names of the directory's buckets that have an object, for a gateway's list of
// buckets.
func (s *store) Buckets(ctx context.Context) (names []string, err error) {
	rows, err := s.l.r.QueryContext(ctx, "SELECT DISTINCT bucket FROM objects")
	if err != nil {
		return nil, s.fail(ctx, "list", "", err)
	}
	defer rows.Close()
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return nil, s.fail(ctx, "list", "", err)
		}
		names = append(names, name)
	}
	if err := rows.Err(); err != nil {
		return nil, s.fail(ctx, "list", "", err)
	}
	return names, nil
}
