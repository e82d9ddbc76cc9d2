package engine_test

import (
	"errors"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestLimitCheck(t *testing.T) {
	from := time.Date(2026, 12, 9, 10, 0, 0, 0, time.UTC)
	l := engine.Limit{From: from, For: 30 * time.Second}
	for _, c := range []struct {
		after time.Duration
		want  error
	}{
		{-time.Nanosecond, engine.ErrNotYetValid},
		{0, nil},
		{30 * time.Second, nil},
		{30*time.Second + time.Nanosecond, engine.ErrExpired},
	} {
		if err := l.Check(from.Add(c.after)); !errors.Is(err, c.want) {
			t.Errorf("%v after the beginning: %v, want %v", c.after, err, c.want)
		}
	}
	if err := (engine.Limit{}).Check(from); err != nil {
		t.Errorf("no limit: %v", err)
	}
}

func TestConditionCheckLimit(t *testing.T) {
	from := time.Date(2026, 12, 9, 10, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		limit engine.Limit
		want  error
	}{
		"none":          {engine.Limit{}, nil},
		"one second":    {engine.Limit{From: from, For: time.Second}, nil},
		"a week":        {engine.Limit{From: from, For: engine.MaxLimit}, nil},
		"over a week":   {engine.Limit{From: from, For: engine.MaxLimit + time.Second}, engine.ErrRejected},
		"no beginning":  {engine.Limit{For: time.Second}, engine.ErrRejected},
		"no length":     {engine.Limit{From: from}, engine.ErrRejected},
		"negative":      {engine.Limit{From: from, For: -time.Second}, engine.ErrRejected},
		"part of a sec": {engine.Limit{From: from, For: 1500 * time.Millisecond}, engine.ErrRejected},
		"from between":  {engine.Limit{From: from.Add(time.Millisecond), For: time.Second}, engine.ErrRejected},
	} {
		if err := engine.IfMatch("x").Within(c.limit).Check(); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
