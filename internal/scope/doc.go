// Package scope implements the life of a scope:
//
//   - [Find] resolves a URL to its scope.
//   - [Use] creates a scope at the first use of a URL, and [Init] creates one explicitly. Neither mistakes a scope
//     that has lost its fence for a new one.
//   - [Admin.Status] shows the state of scopes.
//   - [Admin.PlanRepair] repairs counters and fences after a restore.
//   - [Admin.Leave] ends one scope permanently, and [LeaveAll] ends all scopes under a prefix.
package scope
