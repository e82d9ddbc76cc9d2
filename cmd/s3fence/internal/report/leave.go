package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
)

// unseenBuilds explains the limit of the check for running jobs.
const unseenBuilds = "\na build with a --number holds no lease, and is seen only while it writes; one that is still running is refused, and its run ends"

// Departure says what leaving a scope did, or would do.
func Departure(scope string, d scope.Departure, would bool) string {
	wasLeft := engine.IsLeft(d.Fence.Claim)
	_, ofURL := scopename.Bucket(scope)
	scope = name(scope, []string{d.Folder})
	end := "scope " + scope + " was left: it takes no more writes"
	remove := "removed"
	switch {
	case would && wasLeft:
		remove = "would remove"
	case would:
		end = "would end scope " + scope + " permanently, and wait until its owners' requests have expired"
		remove = "would remove"
	}
	switch f := d.Fence.Exclusive; {
	case f == nil:
	case wasLeft: // another scope may have them by now
		end += "\nit owned " + console.Printable(strings.Join(f.Owns, ", "))
	default:
		end += "\nits prefixes, no longer guarded: " + console.Printable(strings.Join(f.Owns, ", "))
	}
	if f := d.Fence.Exclusive; f != nil && f.Workers {
		items := Count(d.Items.Removed, "key item")
		if would {
			items = "its key items"
		}
		if d.Tombstones > 0 {
			items += " and " + Count(d.Tombstones, "tombstone")
		}
		return end + "\nits workers' events fail, until init --workers makes a new scope for it\n" + remove + " " + items
	}
	if ofURL && !wasLeft {
		end += "\njobs that name this URL are refused, until init makes a new scope for it"
	}
	if d.Fence.Issuer.Numbered() && !wasLeft {
		end += unseenBuilds
	}
	return fmt.Sprintf("%s\n%s %s in %s, and %s", end, remove, Count(d.Tombstones, "tombstone"), console.Printable(d.Folder), Count(d.Staged, "staged object"))
}

// shownScopes is how many scopes the text of leave -r names.
const shownScopes = 20

// Departures says what leaving all scopes under a prefix did, or would do.
func Departures(d scope.Departures, would bool) string {
	folder := console.Printable(d.Folder)
	n := Count(int64(len(d.Ended)), "scope")
	text := "left " + n + " in " + folder
	if would {
		text = "would end " + n + " in " + folder + " permanently, and wait until their owners' requests have expired"
	}
	if d.Earlier > 0 {
		text += fmt.Sprintf(" (%d more had been left before)", d.Earlier)
	}
	for _, f := range d.Ended[:min(len(d.Ended), shownScopes)] {
		text += "\n  " + name(f.Scope, f.Owns)
	}
	if more := len(d.Ended) - shownScopes; more > 0 {
		text += fmt.Sprintf("\n  and %d more, which --json lists", more)
	}
	create := "init"
	if slices.ContainsFunc(d.Ended, func(f *engine.ExclusiveScope) bool { return f.Issuer.Numbered() }) {
		create += " --numbered"
		text += unseenBuilds
	}
	text += "\njobs that name them are refused; after " + create + " --scope " + folder + ", a job can name that URL instead"
	if slices.ContainsFunc(d.Ended, func(f *engine.ExclusiveScope) bool {
		_, ofURL := scope.Bucket(f.Scope)
		return pointer.IsID(f.Issuer) || (!ofURL && !f.Issuer.Numbered())
	}) {
		text += "\nto keep the counter in DynamoDB, run init --scope " + folder + " --issuer dynamodb://TABLE instead"
	}
	if d.Tombstones+d.Staged > 0 {
		text += "\nremoved " + Count(d.Tombstones, "tombstone") + " and " + Count(d.Staged, "staged object")
	}
	if slices.ContainsFunc(d.Ended, func(f *engine.ExclusiveScope) bool { return f.Workers }) {
		text += "\nworkers can't be seen running; their events fail, until init --workers makes a new scope for them"
	}
	if d.Items.Removed > 0 {
		text += "\nremoved " + Count(d.Items.Removed, "key item")
	}
	text += "\nany unconverted scopes that wrote there remain: -r ends only scopes that own prefixes"
	return strings.Join(append([]string{text}, Staying(d)...), "\n")
}

// Staying lists the scopes that leave -r does not end, and the key items that it does not remove.
func Staying(d scope.Departures) (all []string) {
	for _, kept := range d.Items.Kept {
		all = append(all, "not removed: "+console.Printable(kept))
	}
	for _, f := range d.Staying {
		all = append(all, console.Printable("scope "+name(f.Scope, f.Owns)+" stays, since it owns more than this prefix: "+strings.Join(f.Owns, ", ")))
	}
	return all
}

// Remains lists what leave does not remove.
func Remains(d scope.Departure) (all []string) {
	add := func(format string, args ...any) { all = append(all, console.Printable(fmt.Sprintf(format, args...))) }
	add("the fence %s, which refuses the scope's tokens, and the list of its owners", d.Fence.URL)
	if d.Counter {
		add("the counter in %s", d.IssuerName)
	}
	if f := d.Fence.Exclusive; f != nil && f.Workers {
		add("its counter, and the records of its events until they expire")
	}
	for _, kept := range d.Items.Kept {
		add("%s", kept)
	}
	add("the metadata %s and fence-recent on live objects, which other clients ignore", engine.RecordKey)
	if d.Fence.Exclusive == nil {
		add("tombstones under other prefixes and in other buckets, if the scope wrote there: repeat this for each")
	}
	if d.Versioned {
		add("older versions, tombstones among them, under delete markers")
	}
	if d.Uploads > 0 {
		add("%s of unknown origin: see s3fence audit --abort-uploads", Count(d.Uploads, "unfinished upload"))
	}
	add("the store's profile and the test objects in %s, if it has them: all scopes share those", engine.OwnPrefix+storecheck.Folder)
	add("a bucket policy from s3fence policy, if there is one: it refuses plain writes")
	return all
}
