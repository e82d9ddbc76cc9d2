// Package engine makes guarded writes: it holds the write rule and the protocols of both kinds of scope. Programs
// use it through package guard, whose comment explains the terms and the guarantees. docs/internals/protocol.md has
// the rules, and docs/internals/architecture.md the path of a write.
//
// Beside what package guard shows, the engine has:
//
//   - Stores and counters: [Store] with its request types, and [Issuer].
//   - Other ways to read and write: [Guard.Download], [Guard.Copy], [Guard.Move], [Guard.Edit], [Guard.NewParts],
//     [Guard.OpenParts], [Guard.Change], [Guard.Compare], [Guard.CarryMD5].
//   - Other ways to get a token: [Guard.OpenShared], [Guard.ClaimNumber].
//   - Finding and watching scopes: [Guard.ScopeState], [Guard.Scopes], [Guard.OwnerOf], [Guard.Overlapping],
//     [Guard.Traces], [Guard.WatchClaim].
//   - Creating and ending a scope: [Guard.MakeExclusive], [Guard.MakeNumbered], [Guard.MakeWorkers], [Guard.Leave].
//   - Repairs: [Guard.CheckRebuild], [Guard.RebuildFence], [Guard.RepairWorkers].
//   - A store's [Profile]: [Guard.CheckStore], [Guard.ProfileToken], [Guard.SaveProfile].
//   - Quirks of stores: [Guard.CheckPath], [Guard.CheckListed], [Guard.ChecksHashes].
//   - For packages with requests of their own: [Guard.Retry], [Guard.Pause], [Guard.Observe].
package engine
