# Deploys a Python function of docs/workers.md. That guide has the commands. This template has not run on AWS.
#
# The converter's outputs mirror its inputs, so an input that is deleted or expires loses its output. To keep such outputs,
# remove job.delete from the function. Keep the events of deletes, because deleting a version can make an older upload current.
AWSTemplateFormatVersion: "2010-09-09"
Transform: AWS::Serverless-2016-10-31
Description: An s3fence worker in Python, with its queue

Parameters:
  Bucket:
    Type: String
    Description: The name of an existing bucket in the stack's Region.
  WriterPolicy:
    Type: String
    Description: The ARN of an IAM policy that has the output of s3fence policy.
  Email:
    Type: String
    Description: The address that is notified when messages reach the dead-letter queue.
  Events:
    Type: String
    Description: Whether the function handles the changes under the bucket's prefix in/, or the messages of a FIFO queue. Never change this in a stack, because that replaces the queues and deletes their messages.
    AllowedValues: [uploads, messages]
    Default: uploads

Conditions:
  Uploads: !Equals [!Ref Events, uploads]

Outputs:
  QueueArn:
    Value: !GetAtt Queue.Arn
  QueueUrl:
    Value: !Ref Queue

Resources:
  Function:
    Type: AWS::Serverless::Function
    Properties:
      CodeUri: src/
      Handler: function.handler
      Runtime: python3.15
      Architectures: [x86_64]
      Layers: [!Ref Layer]
      MemorySize: 256
      Timeout: 30
      Role: !GetAtt Role.Arn
      Environment:
        Variables:
          BUCKET: !Ref Bucket
      Events:
        Messages:
          Type: SQS
          Properties:
            Queue: !GetAtt Queue.Arn
            BatchSize: 1
            # DynamoDB throttles a scope above about 250 events a second. This limit suits events that take 0.1 seconds.
            ScalingConfig: {MaximumConcurrency: 20}

  Layer:
    Type: AWS::Serverless::LayerVersion
    Properties:
      ContentUri: layer.zip

  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      ManagedPolicyArns:
        - !Sub "arn:${AWS::Partition}:iam::aws:policy/service-role/AWSLambdaSQSQueueExecutionRole"
        - !Ref WriterPolicy

  Inputs:
    Type: AWS::IAM::RolePolicy
    Condition: Uploads
    Properties:
      RoleName: !Ref Role
      PolicyName: inputs
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: ["s3:GetObject"]
            Resource: [!Sub "arn:${AWS::Partition}:s3:::${Bucket}/in/*"]
          - Effect: Allow # without this, S3 reports a deleted input as 403
            Action: ["s3:ListBucket"]
            Resource: [!Sub "arn:${AWS::Partition}:s3:::${Bucket}"]

  # An event is retried for twelve minutes, which outlasts s3fence's wait after a crash.
  Queue:
    Type: AWS::SQS::Queue
    Properties:
      FifoQueue: !If [Uploads, !Ref AWS::NoValue, true]
      VisibilityTimeout: 180 # keep this at six times the function's timeout
      RedrivePolicy:
        deadLetterTargetArn: !GetAtt DeadLetters.Arn
        maxReceiveCount: 5

  # A template can't configure an existing bucket, so turn on the bucket's EventBridge notifications yourself.
  Changes:
    Type: AWS::Events::Rule
    Condition: Uploads
    Properties:
      EventPattern:
        source: [aws.s3]
        detail-type: [Object Created, Object Deleted] # an expiry is a delete
        detail:
          bucket: {name: [!Ref Bucket]}
          object: {key: [{prefix: in/}]}
      Targets:
        - Id: queue
          Arn: !GetAtt Queue.Arn

  Notifications:
    Type: AWS::SQS::QueuePolicy
    Condition: Uploads
    Properties:
      Queues: [!Ref Queue]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: events.amazonaws.com}
            Action: sqs:SendMessage
            Resource: !GetAtt Queue.Arn
            Condition:
              ArnEquals: {"aws:SourceArn": !GetAtt Changes.Arn}
          - Effect: Allow # for the bucket's own notifications, if you use those instead of EventBridge
            Principal: {Service: s3.amazonaws.com}
            Action: sqs:SendMessage
            Resource: !GetAtt Queue.Arn
            Condition:
              ArnEquals: {"aws:SourceArn": !Sub "arn:${AWS::Partition}:s3:::${Bucket}"}
              StringEquals: {"aws:SourceAccount": !Ref "AWS::AccountId"}

  DeadLetters:
    Type: AWS::SQS::Queue
    Properties:
      FifoQueue: !If [Uploads, !Ref AWS::NoValue, true]
      MessageRetentionPeriod: 1209600 # 14 days

  DeadLettersAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: Events have failed five times, and are in the dead-letter queue.
      Namespace: AWS/SQS
      MetricName: ApproximateNumberOfMessagesVisible
      Dimensions:
        - Name: QueueName
          Value: !GetAtt DeadLetters.QueueName
      Statistic: Maximum
      Period: 300
      EvaluationPeriods: 1
      ComparisonOperator: GreaterThanThreshold
      Threshold: 0
      TreatMissingData: notBreaching # an idle queue reports nothing
      AlarmActions: [!Ref Alerts]

  Alerts:
    Type: AWS::SNS::Topic
    Properties:
      Subscription:
        - Protocol: email
          Endpoint: !Ref Email
