AWSTemplateFormatVersion: "2010-09-09"
Transform: AWS::Serverless-2016-10-31
Description: An s3fence worker that writes the messages of a FIFO queue to a bucket

Parameters:
  Bucket:
    Type: String
    Description: The name of an existing bucket. The function writes under the prefix reports/.
  Email:
    Type: String
    Description: The address that is notified when messages reach the dead-letter queue.

Outputs:
  Table:
    Value: !Ref Table
  Queue:
    Value: !Ref Queue
  DeadLetters:
    Value: !Ref DeadLetters

Resources:
  Function:
    Type: AWS::Serverless::Function
    Metadata:
      SkipBuild: true # go build has created build/bootstrap, and sam build would look for a Makefile
    Properties:
      CodeUri: build/
      Handler: bootstrap
      Runtime: provided.al2023
      Architectures: [x86_64]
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
            # DynamoDB throttles a scope above about 250 events a second. This limit suits events that take 0.1 seconds.
            ScalingConfig: {MaximumConcurrency: 20}
            # Without this, Lambda drops the messages that fail.
            FunctionResponseTypes: [ReportBatchItemFailures]

  # Deploying this over a stack with standard queues replaces both queues and deletes their messages.
  Queue:
    Type: AWS::SQS::Queue
    Properties:
      FifoQueue: true
      VisibilityTimeout: 180 # six times the function's timeout
      RedrivePolicy:
        deadLetterTargetArn: !GetAtt DeadLetters.Arn
        maxReceiveCount: 5

  DeadLetters:
    Type: AWS::SQS::Queue
    Properties:
      FifoQueue: true
      MessageRetentionPeriod: 1209600 # 14 days

  DeadLettersAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: Messages have failed five times. They are lost 14 days after they arrived in the dead-letter queue.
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

  # The bucket's objects carry tokens from this table's counter, so the table outlives the stack.
  Table:
    Type: AWS::DynamoDB::Table
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      BillingMode: PAY_PER_REQUEST
      DeletionProtectionEnabled: true
      AttributeDefinitions:
        - {AttributeName: scope, AttributeType: S}
        - {AttributeName: item, AttributeType: S}
      KeySchema:
        - {AttributeName: scope, KeyType: HASH}
        - {AttributeName: item, KeyType: RANGE}
      TimeToLiveSpecification: {AttributeName: expires, Enabled: true}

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
      Policies:
        # This is the output of s3fence policy; README.md has the command.
        - PolicyName: s3fence
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Read
                Effect: Allow
                Action:
                  - "s3:GetObject"
                  - "s3:GetObjectTagging"
                  - "s3:GetObjectVersion"
                  - "s3:GetObjectVersionTagging"
                  - "s3:GetObjectAnnotation"
                  - "s3:GetObjectVersionAnnotation"
                  - "s3:ListObjectAnnotations"
                  - "s3:ListObjectVersionAnnotations"
                  - "s3:GetObjectAcl"
                  - "s3:GetObjectVersionAcl"
                Resource:
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/reports/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/reports"
              - Sid: Owned
                Effect: Allow
                Action: ["s3:DeleteObject", "s3:DeleteObjectTagging"]
                Resource:
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/reports/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/reports"
              - Sid: Staged
                Effect: Allow
                Action: ["s3:DeleteObject"]
                Resource: [!Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/staging/*"]
              - Sid: Write
                Effect: Allow
                Action:
                  - "s3:AbortMultipartUpload"
                  - "s3:ListMultipartUploadParts"
                  - "s3:PutObject"
                  - "s3:PutObjectTagging"
                Resource:
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/reports/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/?????s/s3fence/???/${Bucket}/reports/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/counters/s3fence/???/${Bucket}/reports/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/staging/*"
              - Sid: List
                Effect: Allow
                Action: ["s3:ListBucket", "s3:ListBucketVersions"]
                Resource: [!Sub "arn:${AWS::Partition}:s3:::${Bucket}"]
                Condition:
                  "StringLikeIfExists": {"s3:prefix": ["reports/*", ".s3fence/*", "reports"]}
              - Sid: Settings
                Effect: Allow
                Action:
                  - "s3:GetBucketLocation"
                  - "s3:GetBucketObjectLockConfiguration"
                  - "s3:GetBucketVersioning"
                  - "s3:GetEncryptionConfiguration"
                  - "s3:ListBucketMultipartUploads"
                  - "s3:GetBucketNotification"
                  - "s3:GetBucketPolicy"
                  - "s3:GetLifecycleConfiguration"
                  - "s3:GetReplicationConfiguration"
                Resource: [!Sub "arn:${AWS::Partition}:s3:::${Bucket}"]
              - Sid: DenyUnconditionalWrites
                Effect: Deny
                Action: ["s3:PutObject"]
                Resource:
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/reports/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/*"
                Condition:
                  "Null": {"s3:if-match": "true", "s3:if-none-match": "true"}
                  "BoolIfExists": {"s3:ObjectCreationOperation": "true"}
              - Sid: DenyIfMatchAny
                Effect: Deny
                Action: ["s3:PutObject"]
                Resource:
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/reports/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/*"
                Condition:
                  "StringEquals": {"s3:if-match": "*"}
              - Sid: DenyIfNoneMatchOne
                Effect: Deny
                Action: ["s3:PutObject"]
                Resource:
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/reports/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/*"
                Condition:
                  "Null": {"s3:if-none-match": "false"}
                  "StringNotEquals": {"s3:if-none-match": "*"}
              - Sid: DenyCopies
                Effect: Deny
                Action: ["s3:PutObject"]
                Resource:
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/reports/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/*"
                Condition:
                  "Null": {"s3:x-amz-copy-source": "false"}
                  "BoolIfExists": {"s3:ObjectCreationOperation": "true"}
              - Sid: DenyVersions
                Effect: Deny
                Action:
                  - "s3:DeleteObjectVersion"
                  - "s3:ReplicateDelete"
                  - "s3:ReplicateObject"
                  - "s3:UpdateObjectEncryption"
                Resource:
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/reports/*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/*"
              - Sid: DenySettings
                Effect: Deny
                Action:
                  - "s3:DeleteBucket"
                  - "s3:DeleteBucketPolicy"
                  - "s3:PutBucketPolicy"
                  - "s3:PutBucketVersioning"
                  - "s3:PutEncryptionConfiguration"
                  - "s3:PutLifecycleConfiguration"
                  - "s3:PutReplicationConfiguration"
                Resource: [!Sub "arn:${AWS::Partition}:s3:::${Bucket}"]
              - Sid: DenyProfile
                Effect: Deny
                Action: ["s3:PutObject"]
                Resource: [!Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/profile.json"]
              - Sid: DenyDeletes
                Effect: Deny
                Action: ["s3:DeleteObject"]
                Resource:
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/c*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/i*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/p*"
                  - !Sub "arn:${AWS::Partition}:s3:::${Bucket}/.s3fence/sc*"
              - Sid: URLTokens
                Effect: Allow
                Action: ["dynamodb:GetItem", "dynamodb:UpdateItem"]
                Resource: [!GetAtt Table.Arn]
                Condition:
                  "ForAllValues:StringLike": {"dynamodb:LeadingKeys": [!Sub "s3fence/???/${Bucket}/reports/*"]}
                  "Null": {"dynamodb:LeadingKeys": "false"}
              - Sid: Table
                Effect: Allow
                Action: ["dynamodb:DescribeTable"]
                Resource: [!GetAtt Table.Arn]
              - Sid: DenyTable
                Effect: Deny
                Action:
                  - "dynamodb:BatchWriteItem"
                  - "dynamodb:BulkPutItems"
                  - "dynamodb:DeleteItem"
                  - "dynamodb:PartiQLDelete"
                  - "dynamodb:PartiQLInsert"
                  - "dynamodb:PartiQLUpdate"
                  - "dynamodb:PutItem"
                  - "dynamodb:DeleteResourcePolicy"
                  - "dynamodb:DeleteTable"
                  - "dynamodb:PutResourcePolicy"
                  - "dynamodb:UpdateTable"
                  - "dynamodb:UpdateTimeToLive"
                  - "dynamodb:CreateTable"
                  - "dynamodb:ImportTable"
                  - "dynamodb:RestoreTableFromAwsBackup"
                  - "dynamodb:RestoreTableFromBackup"
                  - "dynamodb:RestoreTableToPointInTime"
                Resource: [!GetAtt Table.Arn]
