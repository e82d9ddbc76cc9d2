// Package cli has what the families of commands share. A [Command] declares its traits and flags, and uses these parts,
// each of which depends only on earlier ones:
//
//   - [Settings] are the global flags and the environment.
//   - [Output] writes results, warnings and questions.
//   - [Process] has the arguments, the timeout and what to close at the end.
//   - [Stores] opens buckets and issuers.
//   - [Scopes] finds the chosen scope, and takes its token.
//   - [Reporter] prints errors and their hints.
package cli
