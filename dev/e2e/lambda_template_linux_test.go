package e2e

import (
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"go.yaml.in/yaml/v3"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A lambdaStack is what the tests need of the resources in the template of examples/lambda.
type lambdaStack struct {
	Table struct {
		Properties struct {
			dynamodb.CreateTableInput
			TimeToLiveSpecification types.TimeToLiveSpecification
		}
	}
	Role struct {
		Properties struct {
			ManagedPolicyArns []string
			Policies          []struct{ PolicyDocument json.RawMessage }
		}
	}
	Queue, DeadLetters struct {
		Properties struct{ FifoQueue bool }
	}
	DeadLettersAlarm struct {
		Properties struct {
			Dimensions   []struct{ Value string }
			AlarmActions []string
		}
	}
	Function struct {
		Metadata   struct{ SkipBuild bool }
		Properties struct {
			Environment struct{ Variables map[string]string }
			Events      map[string]struct {
				Properties struct{ FunctionResponseTypes []string }
			}
		}
	}
}

// readLambdaStack reads the template, with these names in place of its references.
func readLambdaStack(t *testing.T, bucket, table string) lambdaStack {
	t.Helper()
	text := strings.NewReplacer("!Ref Bucket", bucket, "${Bucket}", bucket, "${AWS::Partition}", "aws",
		"!Ref Table", table, "!GetAtt Table.Arn", `"arn:aws:dynamodb:us-east-1:111122223333:table/`+table+`"`,
	).Replace(readDocs(t, "examples/lambda/template.yaml"))
	var template map[string]any
	if err := yaml.Unmarshal([]byte(text), &template); err != nil {
		t.Fatal(err)
	}
	resources, err := json.Marshal(template["Resources"])
	if err != nil {
		t.Fatal(err)
	}
	var stack lambdaStack
	if err := json.Unmarshal(resources, &stack); err != nil {
		t.Fatal(err)
	}
	stack.Table.Properties.TableName = &table
	return stack
}

// lambdaCommand returns the line of the example's README that runs this command of s3fence.
func lambdaCommand(t *testing.T, name string) string {
	t.Helper()
	return submatch(t, "(s3fence "+name+" [^`\n]*)", readDocs(t, "examples/lambda/README.md"))
}

// The template's role has the policy that the README's command prints, and its trigger reports failures.
func TestLambdaTemplate(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	stack := readLambdaStack(t, "bucket", "counters")
	command := strings.NewReplacer(`"`, "", "$BUCKET", "bucket", "$TABLE", "counters").Replace(lambdaCommand(t, "policy"))
	_, printed, _ := runIn(t, nil, strings.Fields(command + " --region us-east-1 --account 111122223333")[1:]...)
	role := stack.Role.Properties
	var got, want any
	if err := json.Unmarshal([]byte(printed), &want); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(role.Policies[0].PolicyDocument, &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the role's policy is\n%v, want\n%v: %v", got, want, err)
	}
	if !slices.Contains(role.ManagedPolicyArns, "arn:aws:iam::aws:policy/service-role/AWSLambdaSQSQueueExecutionRole") {
		t.Errorf("the role can't read its queue or write a log with %q", role.ManagedPolicyArns)
	}
	if !slices.Contains(stack.Function.Properties.Events["Messages"].Properties.FunctionResponseTypes, "ReportBatchItemFailures") {
		t.Error("Lambda would drop the messages that fail")
	}
	if !stack.Queue.Properties.FifoQueue || !stack.DeadLetters.Properties.FifoQueue {
		t.Error("the handler requires a FIFO queue, whose dead-letter queue must be FIFO too")
	}
	if !stack.Function.Metadata.SkipBuild {
		t.Error("sam build would try to build the function")
	}
	alarm := stack.DeadLettersAlarm.Properties
	if len(alarm.AlarmActions) == 0 || len(alarm.Dimensions) != 1 || alarm.Dimensions[0].Value != "DeadLetters.QueueName" {
		t.Errorf("nobody would learn of dead letters from %+v", alarm)
	}
}

// The example runs with its template's table, variables and role, after the README's init.
func TestLambdaDeployed(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aLambdaAccount(t)
	stack := readLambdaStack(t, a.bucket, serverstest.Name(t))
	table := stack.Table.Properties
	dynalite := serverstest.SharedDynalite(t)
	tables := serverstest.DynamoDBClient(dynalite)
	if _, err := tables.CreateTable(t.Context(), &table.CreateTableInput); err != nil {
		t.Fatal(err)
	}
	a.user = a.with("AWS_ENDPOINT_URL_DYNAMODB", dynalite.URL)
	for name, value := range stack.Function.Properties.Environment.Variables {
		a.user = a.with(name, value)
	}
	a.shell(t, "TABLE="+*table.TableName+"\n"+lambdaCommand(t, "init"))
	a.assume(t, string(stack.Role.Properties.Policies[0].PolicyDocument))

	program := buildFromSources(t, readDocs(t, "examples/lambda/main.go"))
	one := a.instance(t, program)
	other := a.instance(t, program)
	group := submatch(t, `--message-group-id (\S+)`, readDocs(t, "examples/lambda/README.md"))
	for _, id := range []int{1, 2, 3, 3} {
		wantResult(t, one.Invoke(lambdaapi.FIFOMessage(group, id, "same"), processTimeout), lambdaapi.Done)
	}
	a.wantRows(t, "reports/", "same")

	// A message is delivered again after a newer one. In the long run, which can afford a real deadline, it
	// has run out of time, and its write arrives late too.
	older := lambdaapi.FIFOMessage(group, 4, "older")
	newer := lambdaapi.FIFOMessage(group, 5, "newer")
	if *outwait {
		held := a.proxy.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "reports/" + group + ".json"})
		wantResult(t, one.Invoke(older, 15*time.Second), `error .*1 of 1 records failed.*`)
		reached(t, held)
		wantResult(t, other.Invoke(newer, processTimeout), lambdaapi.Done)
		letArrive(t, a.proxy, held)
	} else {
		wantResult(t, one.Invoke(older, processTimeout), lambdaapi.Done)
		wantResult(t, other.Invoke(newer, processTimeout), lambdaapi.Done)
	}
	wantResult(t, one.Invoke(older, processTimeout), lambdaapi.Done)
	a.wantRows(t, "reports/", "newer")
	if report := a.shell(t, lambdaCommand(t, "cat")); !strings.Contains(report, "newer") {
		t.Errorf("the report is %q", report)
	}

	ttl := table.TimeToLiveSpecification
	expiring, err := tables.Scan(t.Context(), &dynamodb.ScanInput{
		TableName: table.TableName, FilterExpression: new("attribute_exists(#ttl)"), ExpressionAttributeNames: map[string]string{"#ttl": *ttl.AttributeName},
	})
	if err != nil || !*ttl.Enabled || expiring.Count != 6 {
		t.Errorf("the table's TTL should cover the records of five events, and one key item: %+v, %v", expiring, err)
	}

	wantResult(t, one.Invoke(lambdaapi.FIFOMessage("other", 6, "separate"), processTimeout), lambdaapi.Done)
	wantResult(t, one.Invoke(lambdaapi.Message("7", "standard"), processTimeout), `error .*requires a FIFO queue.*`)
	a.wantRows(t, "reports/", "newer separate")
}
