package guard_test

import (
	"errors"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
)

func TestLimitCheck(t *testing.T) {
	from := time.Date(2026, 12, 9, 10, 0, 0, 0, time.UTC)
	l := guard.Limit{From: from, For: 30 * time.Second}
	for _, c := range []struct {
		after time.Duration
		want  error
	}{
		{-time.Nanosecond, guard.ErrNotYetValid},
		{0, nil},
		{30 * time.Second, nil},
		{30*time.Second + time.Nanosecond, guard.ErrExpired},
	} {
		if err := l.Check(from.Add(c.after)); !errors.Is(err, c.want) {
			t.Errorf("%v after the beginning: %v, want %v", c.after, err, c.want)
		}
	}
	if err := (guard.Limit{}).Check(from); err != nil {
		t.Errorf("no limit: %v", err)
	}
}

func TestConditionCheckLimit(t *testing.T) {
	from := time.Date(2026, 12, 9, 10, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		limit guard.Limit
		want  error
	}{
		"none":          {guard.Limit{}, nil},
		"one second":    {guard.Limit{From: from, For: time.Second}, nil},
		"a week":        {guard.Limit{From: from, For: guard.MaxLimit}, nil},
		"over a week":   {guard.Limit{From: from, For: guard.MaxLimit + time.Second}, guard.ErrRejected},
		"no beginning":  {guard.Limit{For: time.Second}, guard.ErrRejected},
		"no length":     {guard.Limit{From: from}, guard.ErrRejected},
		"negative":      {guard.Limit{From: from, For: -time.Second}, guard.ErrRejected},
		"part of a sec": {guard.Limit{From: from, For: 1500 * time.Millisecond}, guard.ErrRejected},
		"from between":  {guard.Limit{From: from.Add(time.Millisecond), For: time.Second}, guard.ErrRejected},
	} {
		if err := guard.IfMatch("x").Within(c.limit).Check(); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
