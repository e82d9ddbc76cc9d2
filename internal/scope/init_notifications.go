package scope

import (
	"context"
	"fmt"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// warnOfMissedEvents names each notification rule that would miss some writes under the URLs. Otherwise a job
// could work until its data grows, and then be refused.
func (m *maker) warnOfMissedEvents(ctx context.Context, urls []string) {
	expected := []engine.CreationEvent{engine.EventPut, engine.EventCopy, engine.EventParts}
	if m.Workers {
		expected = expected[:1] // a worker only puts
	}
	for _, url := range urls {
		bucket, prefix, _ := s3text.ParseURL(url)
		g, err := m.at.Guard(ctx, bucket)
		if err != nil {
			continue // a later step, or the first write, reports it
		}
		prefix = s3text.Folder(prefix)
		for _, missed := range g.MissedEvents(ctx, prefix, expected...) {
			text := fmt.Sprintf("the notification rule for %s would miss some writes under %s, because it has the event %s, and s3fence may cause %s instead",
				missed.Destination, g.Store().URL(prefix), missed.Expected, missed.Actual)
			warn(ctx, m.configured, text, engine.Fix("so that no such write is missed or refused, change that rule's event to "+engine.AnyCreation))
		}
	}
}
