package site

// This file evaluates the conditions of a bucket's policy for a stranger: an anonymous reader on the internet, whose
// address and user agent the policy does not list.

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

// A truth is the result of a condition. The minimum of several is their conjunction, and the maximum their disjunction.
type truth int

const (
	no truth = iota
	maybe
	yes
)

func truthOf(b bool) truth {
	if b {
		return yes
	}
	return no
}

func (t truth) not() truth { return yes - t }

// A stranger has the version of TLS that the reader uses, or "" for plain HTTP.
type stranger struct{ tls string }

var strangers = []stranger{{"1.3"}, {"1.2"}, {""}}

// absentKeys are patterns for the condition keys that a stranger's GET lacks.
var absentKeys = []string{
	"aws:principalarn", "aws:principalorg*", "aws:principalservicename*", "aws:principaltag/*", "aws:referer", "aws:multifactorauth*",
	"aws:sourceaccount", "aws:sourcearn", "aws:sourceorg*", "aws:sourcevpc*", "aws:vpc*",
	"s3:authtype", "s3:signature*", "s3:x-amz-*", "s3:dataaccesspoint*",
}

// value returns the value of a condition key in the stranger's request, "" if the key is absent.
func (s stranger) value(key string) (value string, known bool) {
	switch key = strings.ToLower(key); key {
	case "aws:securetransport":
		return strconv.FormatBool(s.tls != ""), true
	case "s3:tlsversion":
		return s.tls, true
	case "aws:principaltype":
		return "Anonymous", true
	case "aws:principalaccount", "aws:userid":
		return "anonymous", true
	case "aws:sourceip", "aws:useragent":
		return "-", true // only a pattern for everybody matches it
	}
	return "", slices.ContainsFunc(absentKeys, func(pattern string) bool { return matchesWildcards(pattern, key) })
}

// meets reports whether the stranger's request meets all conditions of a statement.
func (s stranger) meets(st policyStatement) truth {
	all := yes
	for operator, keys := range st.Condition {
		for key, values := range keys {
			all = min(all, s.meetsOne(operator, key, values))
		}
	}
	return all
}

func (s stranger) meetsOne(operator, key string, values []conditionValue) truth {
	have, known := s.value(key)
	operator, forAll := strings.CutPrefix(operator, "ForAllValues:")
	operator, forAny := strings.CutPrefix(operator, "ForAnyValue:")
	operator, ifExists := strings.CutSuffix(operator, "IfExists")
	positive := strings.Replace(operator, "Not", "", 1)
	negated := positive != operator
	switch {
	case !known:
		return maybe
	case operator == "Null":
		have = strconv.FormatBool(have == "")
	case have == "":
		return truthOf(ifExists || forAll || (negated && !forAny))
	}
	matches := no
	for _, want := range values {
		matches = max(matches, compareValue(positive, have, string(want)))
	}
	if negated {
		return matches.not()
	}
	return matches
}

// compareValue applies an operator without negation to a stranger's value and a policy's.
func compareValue(operator, have, want string) truth {
	if strings.Contains(want, "${") {
		return maybe
	}
	switch operator {
	case "StringEquals":
		return truthOf(have == want)
	case "StringEqualsIgnoreCase", "Bool", "Null":
		return truthOf(strings.EqualFold(have, want))
	case "StringLike":
		return truthOf(matchesWildcards(want, have))
	case "IpAddress": // some policies spell the whole internet as its two halves
		return truthOf(strings.HasSuffix(want, "/0") || strings.HasSuffix(want, "/1"))
	}
	a, errA := strconv.ParseFloat(have, 64)
	b, errB := strconv.ParseFloat(want, 64)
	relation, numeric := strings.CutPrefix(operator, "Numeric")
	if !numeric || errA != nil || errB != nil {
		return maybe
	}
	// The name lists the orders that it accepts, as in LessThanEquals.
	return truthOf(strings.Contains(relation, []string{"LessThan", "Equals", "GreaterThan"}[cmp.Compare(a, b)+1]))
}

// A conditionValue is a string, or a number or a Boolean as text.
type conditionValue string

// UnmarshalJSON implements json.Unmarshaler.
func (v *conditionValue) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		return json.Unmarshal(b, (*string)(v))
	}
	*v = conditionValue(b)
	return nil
}
