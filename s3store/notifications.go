package s3store

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/minio/minio-go/v7/pkg/notification"

	"github.com/s3fence/s3fence/internal/engine"
)

var opNotifications = op{"read the notification rules of", "s3:GetBucketNotification is not allowed"}

// NotificationRules reads the bucket's rules, as specified by [engine.Store].
func (s *awsAdapter) NotificationRules(ctx context.Context) (all []engine.NotificationRule, err error) {
	if err := s.checkContext(ctx, opNotifications, ""); err != nil {
		return nil, err
	}
	c := s.newCall(ctx)
	out, err := s.client.GetBucketNotificationConfiguration(ctx, &s3.GetBucketNotificationConfigurationInput{Bucket: &s.name}, c.options)
	if err != nil {
		return nil, unlessWithoutRules(s.fail(opNotifications, "", err, c, ""))
	}
	add := func(destination *string, events []types.Event, filter *types.NotificationConfigurationFilter) {
		rule := newRule(aws.ToString(destination), events)
		if filter != nil && filter.Key != nil {
			for _, f := range filter.Key.FilterRules {
				setFilter(&rule, string(f.Name), aws.ToString(f.Value))
			}
		}
		all = append(all, rule)
	}
	for _, r := range out.QueueConfigurations {
		add(r.QueueArn, r.Events, r.Filter)
	}
	for _, r := range out.TopicConfigurations {
		add(r.TopicArn, r.Events, r.Filter)
	}
	for _, r := range out.LambdaFunctionConfigurations {
		add(r.LambdaFunctionArn, r.Events, r.Filter)
	}
	return all, nil
}

// NotificationRules reads the bucket's rules, as specified by [engine.Store].
func (s *minioAdapter) NotificationRules(ctx context.Context) (all []engine.NotificationRule, err error) {
	if err := s.checkContext(ctx, opNotifications, ""); err != nil {
		return nil, err
	}
	c, err := s.ready(ctx, opNotifications, "")
	if err != nil {
		return nil, unlessWithoutRules(answer{}, err)
	}
	out, err := s.client.GetBucketNotification(c.watch(ctx), s.name)
	if err == io.EOF { //nolint:errorlint // the response has no XML element; the EOF of a connection is wrapped
		return nil, nil
	}
	if err != nil {
		return nil, unlessWithoutRules(s.fail(opNotifications, "", err, c, ""))
	}
	add := func(destination string, config notification.Config) {
		rule := newRule(destination, config.Events)
		if config.Filter != nil {
			for _, f := range config.Filter.S3Key.FilterRules {
				setFilter(&rule, f.Name, f.Value)
			}
		}
		all = append(all, rule)
	}
	for _, r := range out.QueueConfigs {
		add(r.Queue, r.Config)
	}
	for _, r := range out.TopicConfigs {
		add(r.Topic, r.Config)
	}
	for _, r := range out.LambdaConfigs {
		add(r.Lambda, r.Config)
	}
	return all, nil
}

func newRule[Event ~string](destination string, events []Event) engine.NotificationRule {
	rule := engine.NotificationRule{Destination: destination}
	for _, event := range events {
		rule.Events = append(rule.Events, string(event))
	}
	return rule
}

// setFilter takes the name in any case: AWS returns Prefix for a rule that was saved with prefix.
func setFilter(rule *engine.NotificationRule, name, value string) {
	switch strings.ToLower(name) {
	case "prefix":
		rule.Prefix = value
	case "suffix":
		rule.Suffix = value
	}
}

// unlessWithoutRules drops an error which shows that the rules can never be read.
func unlessWithoutRules(a answer, err error) error {
	otherDocument := errors.As(err, new(*xml.SyntaxError)) && a.status < http.StatusMultipleChoices
	if unknowable(err) || otherDocument {
		return nil
	}
	return err
}
