# a bucket has one policy: put-bucket-policy replaces what is there; add its statements to these first
# under the prefixes of a scope, no policy can tell a guarded delete from another: allow s3:DeleteObject there to its writers only

resource "aws_s3_bucket_policy" "s3fence_bucket" {
  bucket = "bucket"
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Sid       = "DenyUnconditionalWrites"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:if-match"      = "true"
            "s3:if-none-match" = "true"
          }
          BoolIfExists = {
            "s3:ObjectCreationOperation" = "true"
          }
        }
      },
      {
        Sid       = "DenyIfMatchAny"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
        ]
        Condition = {
          StringEquals = {
            "s3:if-match" = "*"
          }
        }
      },
      {
        Sid       = "DenyIfNoneMatchOne"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:if-none-match" = "false"
          }
          StringNotEquals = {
            "s3:if-none-match" = "*"
          }
        }
      },
      {
        Sid       = "DenyCopies"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:x-amz-copy-source" = "false"
          }
          BoolIfExists = {
            "s3:ObjectCreationOperation" = "true"
          }
          ArnNotLike = {
            "aws:PrincipalArn" = [
              "arn:aws:iam::111122223333:role/admin",
              "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*",
            ]
          }
        }
      },
      {
        Sid       = "DenyVersions"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "s3:DeleteObjectVersion",
          "s3:ReplicateDelete",
          "s3:ReplicateObject",
          "s3:UpdateObjectEncryption",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
        ]
        Condition = {
          ArnNotLike = {
            "aws:PrincipalArn" = [
              "arn:aws:iam::111122223333:role/admin",
              "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*",
            ]
          }
        }
      },
      {
        Sid       = "DenySettings"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "s3:DeleteBucket",
          "s3:DeleteBucketPolicy",
          "s3:PutBucketPolicy",
          "s3:PutBucketVersioning",
          "s3:PutEncryptionConfiguration",
          "s3:PutLifecycleConfiguration",
          "s3:PutReplicationConfiguration",
        ]
        Resource = ["arn:aws:s3:::bucket"]
        Condition = {
          ArnNotLike = {
            "aws:PrincipalArn" = [
              "arn:aws:iam::111122223333:role/admin",
              "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*",
            ]
          }
        }
      },
      {
        Sid       = "DenyDeletes"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:DeleteObject"]
        Resource = [
          "arn:aws:s3:::bucket/.s3fence/c*",
          "arn:aws:s3:::bucket/.s3fence/i*",
          "arn:aws:s3:::bucket/.s3fence/p*",
          "arn:aws:s3:::bucket/.s3fence/sc*",
        ]
        Condition = {
          ArnNotLike = {
            "aws:PrincipalArn" = [
              "arn:aws:iam::111122223333:role/admin",
              "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*",
            ]
          }
        }
      },
      {
        Sid    = "WritersRead"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
          "s3:GetObjectAnnotation",
          "s3:GetObjectVersionAnnotation",
          "s3:ListObjectAnnotations",
          "s3:ListObjectVersionAnnotations",
          "s3:GetObjectAcl",
          "s3:GetObjectVersionAcl",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
        ]
      },
      {
        Sid    = "WritersOwned"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action = [
          "s3:DeleteObject",
          "s3:DeleteObjectTagging",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
        ]
      },
      {
        Sid    = "WritersStaged"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action   = ["s3:DeleteObject"]
        Resource = ["arn:aws:s3:::bucket/.s3fence/staging/*"]
      },
      {
        Sid    = "WritersWrite"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action = [
          "s3:AbortMultipartUpload",
          "s3:ListMultipartUploadParts",
          "s3:PutObject",
          "s3:PutObjectTagging",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/staging/*",
        ]
      },
      {
        Sid    = "WritersList"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::bucket"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
              ".s3fence/*",
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
            ]
          }
        }
      },
      {
        Sid    = "WritersSettings"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
          "s3:ListBucketMultipartUploads",
          "s3:GetBucketNotification",
        ]
        Resource = ["arn:aws:s3:::bucket"]
      },
      {
        Sid    = "ReadersRead"
        Effect = "Allow"
        Principal = {
          AWS = [
            "arn:aws:iam::444455556666:role/reader",
            "arn:aws:iam::444455556666:user/ann",
          ]
        }
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
          "s3:GetObjectAnnotation",
          "s3:GetObjectVersionAnnotation",
          "s3:ListObjectAnnotations",
          "s3:ListObjectVersionAnnotations",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
        ]
      },
      {
        Sid    = "ReadersList"
        Effect = "Allow"
        Principal = {
          AWS = [
            "arn:aws:iam::444455556666:role/reader",
            "arn:aws:iam::444455556666:user/ann",
          ]
        }
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::bucket"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
              ".s3fence/*",
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
            ]
          }
        }
      },
      {
        Sid    = "ReadersSettings"
        Effect = "Allow"
        Principal = {
          AWS = [
            "arn:aws:iam::444455556666:role/reader",
            "arn:aws:iam::444455556666:user/ann",
          ]
        }
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
        ]
        Resource = ["arn:aws:s3:::bucket"]
      },
      {
        Sid       = "HideFromAnonymous"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "s3:GetObject",
          "s3:GetObjectVersion",
        ]
        Resource = [
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::bucket/*/.s3fence/*",
        ]
        Condition = {
          StringEquals = {
            "aws:PrincipalType" = "Anonymous"
          }
        }
      },
      {
        Sid       = "HideFromCloudFront"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "s3:GetObject",
          "s3:GetObjectVersion",
        ]
        Resource = [
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::bucket/*/.s3fence/*",
        ]
        Condition = {
          StringEquals = {
            "aws:PrincipalServiceName" = "cloudfront.amazonaws.com"
          }
        }
      },
      {
        Sid       = "HideFromCloudFrontOAI"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "s3:GetObject",
          "s3:GetObjectVersion",
        ]
        Resource = [
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::bucket/*/.s3fence/*",
        ]
        Condition = {
          ArnLike = {
            "aws:PrincipalArn" = "arn:aws:iam::cloudfront:user/*"
          }
        }
      },
    ]
  })
}

resource "aws_s3_bucket_policy" "s3fence_bucket_root" {
  bucket = "roots"
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Sid       = "DenyUnconditionalWrites"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:if-match"      = "true"
            "s3:if-none-match" = "true"
          }
          BoolIfExists = {
            "s3:ObjectCreationOperation" = "true"
          }
        }
      },
      {
        Sid       = "DenyIfMatchAny"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          StringEquals = {
            "s3:if-match" = "*"
          }
        }
      },
      {
        Sid       = "DenyIfNoneMatchOne"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:if-none-match" = "false"
          }
          StringNotEquals = {
            "s3:if-none-match" = "*"
          }
        }
      },
      {
        Sid       = "DenyCopies"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:x-amz-copy-source" = "false"
          }
          BoolIfExists = {
            "s3:ObjectCreationOperation" = "true"
          }
          ArnNotLike = {
            "aws:PrincipalArn" = [
              "arn:aws:iam::111122223333:role/admin",
              "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*",
            ]
          }
        }
      },
      {
        Sid       = "DenyVersions"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "s3:DeleteObjectVersion",
          "s3:ReplicateDelete",
          "s3:ReplicateObject",
          "s3:UpdateObjectEncryption",
        ]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          ArnNotLike = {
            "aws:PrincipalArn" = [
              "arn:aws:iam::111122223333:role/admin",
              "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*",
            ]
          }
        }
      },
      {
        Sid       = "DenySettings"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "s3:DeleteBucket",
          "s3:DeleteBucketPolicy",
          "s3:PutBucketPolicy",
          "s3:PutBucketVersioning",
          "s3:PutEncryptionConfiguration",
          "s3:PutLifecycleConfiguration",
          "s3:PutReplicationConfiguration",
        ]
        Resource = ["arn:aws:s3:::roots"]
        Condition = {
          ArnNotLike = {
            "aws:PrincipalArn" = [
              "arn:aws:iam::111122223333:role/admin",
              "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*",
            ]
          }
        }
      },
      {
        Sid       = "DenyProfile"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:PutObject"]
        Resource  = ["arn:aws:s3:::roots/s3fence/bucket/.s3fence/profile.json"]
        Condition = {
          ArnNotLike = {
            "aws:PrincipalArn" = [
              "arn:aws:iam::111122223333:role/admin",
              "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*",
            ]
          }
        }
      },
      {
        Sid       = "DenyDeletes"
        Effect    = "Deny"
        Principal = "*"
        Action    = ["s3:DeleteObject"]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          ArnNotLike = {
            "aws:PrincipalArn" = [
              "arn:aws:iam::111122223333:role/admin",
              "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*",
            ]
          }
        }
      },
      {
        Sid    = "WritersRead"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
        ]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
      {
        Sid    = "WritersWrite"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action = [
          "s3:AbortMultipartUpload",
          "s3:ListMultipartUploadParts",
          "s3:PutObject",
          "s3:PutObjectTagging",
        ]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/?????s/nightly.json",
          "arn:aws:s3:::roots/s3fence/.s3fence/?????s/nightly/report.json",
        ]
      },
      {
        Sid    = "WritersList"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::roots"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "s3fence/.s3fence/*",
              "s3fence/bucket/.s3fence/*",
            ]
          }
        }
      },
      {
        Sid    = "WritersSettings"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
          "s3:ListBucketMultipartUploads",
        ]
        Resource = ["arn:aws:s3:::roots"]
      },
      {
        Sid    = "ReadersRead"
        Effect = "Allow"
        Principal = {
          AWS = [
            "arn:aws:iam::444455556666:role/reader",
            "arn:aws:iam::444455556666:user/ann",
          ]
        }
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
        ]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
      {
        Sid    = "ReadersList"
        Effect = "Allow"
        Principal = {
          AWS = [
            "arn:aws:iam::444455556666:role/reader",
            "arn:aws:iam::444455556666:user/ann",
          ]
        }
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::roots"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "s3fence/.s3fence/*",
              "s3fence/bucket/.s3fence/*",
            ]
          }
        }
      },
      {
        Sid    = "ReadersSettings"
        Effect = "Allow"
        Principal = {
          AWS = [
            "arn:aws:iam::444455556666:role/reader",
            "arn:aws:iam::444455556666:user/ann",
          ]
        }
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
        ]
        Resource = ["arn:aws:s3:::roots"]
      },
      {
        Sid       = "HideFromAnonymous"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "s3:GetObject",
          "s3:GetObjectVersion",
        ]
        Resource = [
          "arn:aws:s3:::roots/.s3fence/*",
          "arn:aws:s3:::roots/*/.s3fence/*",
        ]
        Condition = {
          StringEquals = {
            "aws:PrincipalType" = "Anonymous"
          }
        }
      },
      {
        Sid       = "HideFromCloudFront"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "s3:GetObject",
          "s3:GetObjectVersion",
        ]
        Resource = [
          "arn:aws:s3:::roots/.s3fence/*",
          "arn:aws:s3:::roots/*/.s3fence/*",
        ]
        Condition = {
          StringEquals = {
            "aws:PrincipalServiceName" = "cloudfront.amazonaws.com"
          }
        }
      },
      {
        Sid       = "HideFromCloudFrontOAI"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "s3:GetObject",
          "s3:GetObjectVersion",
        ]
        Resource = [
          "arn:aws:s3:::roots/.s3fence/*",
          "arn:aws:s3:::roots/*/.s3fence/*",
        ]
        Condition = {
          ArnLike = {
            "aws:PrincipalArn" = "arn:aws:iam::cloudfront:user/*"
          }
        }
      },
    ]
  })
}

resource "aws_dynamodb_resource_policy" "s3fence" {
  resource_arn = "arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Sid       = "DenyTable"
        Effect    = "Deny"
        Principal = "*"
        Action = [
          "dynamodb:BatchWriteItem",
          "dynamodb:BulkPutItems",
          "dynamodb:DeleteItem",
          "dynamodb:PartiQLDelete",
          "dynamodb:PartiQLInsert",
          "dynamodb:PartiQLUpdate",
          "dynamodb:PutItem",
          "dynamodb:DeleteResourcePolicy",
          "dynamodb:DeleteTable",
          "dynamodb:PutResourcePolicy",
          "dynamodb:UpdateTable",
          "dynamodb:UpdateTimeToLive",
        ]
        Resource = ["arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"]
        Condition = {
          ArnNotLike = {
            "aws:PrincipalArn" = [
              "arn:aws:iam::111122223333:role/admin",
              "arn:aws:iam::111122223333:role/aws-reserved/sso.amazonaws.com/*/AWSReservedSSO_Admin_*",
              "arn:aws:iam::111122223333:role/aws-service-role/replication.dynamodb.amazonaws.com/AWSServiceRoleForDynamoDBReplication",
              "arn:aws:iam::111122223333:role/aws-service-role/dynamodb.application-autoscaling.amazonaws.com/AWSServiceRoleForApplicationAutoScaling_DynamoDBTable",
            ]
          }
        }
      },
      {
        Sid    = "WritersTokens"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action = [
          "dynamodb:GetItem",
          "dynamodb:Query",
          "dynamodb:UpdateItem",
        ]
        Resource = ["arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"]
        Condition = {
          "ForAllValues:StringEquals" = {
            "dynamodb:LeadingKeys" = [
              "nightly",
              "nightly/report",
            ]
          }
          Null = {
            "dynamodb:LeadingKeys" = "false"
          }
        }
      },
      {
        Sid    = "WritersTable"
        Effect = "Allow"
        Principal = {
          AWS = ["arn:aws:iam::444455556666:role/job"]
        }
        Action   = ["dynamodb:DescribeTable"]
        Resource = ["arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"]
      },
    ]
  })
}

resource "aws_iam_policy" "s3fence_writer" {
  name = "s3fence-bucket-writer"
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect = "Allow"
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
          "s3:GetObjectAnnotation",
          "s3:GetObjectVersionAnnotation",
          "s3:ListObjectAnnotations",
          "s3:ListObjectVersionAnnotations",
          "s3:GetObjectAcl",
          "s3:GetObjectVersionAcl",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
        ]
      },
      {
        Effect = "Allow"
        Action = [
          "s3:DeleteObject",
          "s3:DeleteObjectTagging",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
        ]
      },
      {
        Effect   = "Allow"
        Action   = ["s3:DeleteObject"]
        Resource = ["arn:aws:s3:::bucket/.s3fence/staging/*"]
      },
      {
        Effect = "Allow"
        Action = [
          "s3:AbortMultipartUpload",
          "s3:ListMultipartUploadParts",
          "s3:PutObject",
          "s3:PutObjectTagging",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/staging/*",
        ]
      },
      {
        Effect = "Allow"
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::bucket"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
              ".s3fence/*",
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
            ]
          }
        }
      },
      {
        Effect = "Allow"
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
          "s3:ListBucketMultipartUploads",
          "s3:GetBucketNotification",
        ]
        Resource = ["arn:aws:s3:::bucket"]
      },
      {
        Effect = "Allow"
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
        ]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
      {
        Effect = "Allow"
        Action = [
          "s3:AbortMultipartUpload",
          "s3:ListMultipartUploadParts",
          "s3:PutObject",
          "s3:PutObjectTagging",
        ]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/?????s/nightly.json",
          "arn:aws:s3:::roots/s3fence/.s3fence/?????s/nightly/report.json",
        ]
      },
      {
        Effect = "Allow"
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::roots"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "s3fence/.s3fence/*",
              "s3fence/bucket/.s3fence/*",
            ]
          }
        }
      },
      {
        Effect = "Allow"
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
          "s3:ListBucketMultipartUploads",
        ]
        Resource = ["arn:aws:s3:::roots"]
      },
      {
        Effect = "Deny"
        Action = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:if-match"      = "true"
            "s3:if-none-match" = "true"
          }
          BoolIfExists = {
            "s3:ObjectCreationOperation" = "true"
          }
        }
      },
      {
        Effect = "Deny"
        Action = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          StringEquals = {
            "s3:if-match" = "*"
          }
        }
      },
      {
        Effect = "Deny"
        Action = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:if-none-match" = "false"
          }
          StringNotEquals = {
            "s3:if-none-match" = "*"
          }
        }
      },
      {
        Effect = "Deny"
        Action = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:x-amz-copy-source" = "false"
          }
          BoolIfExists = {
            "s3:ObjectCreationOperation" = "true"
          }
        }
      },
      {
        Effect = "Deny"
        Action = [
          "s3:DeleteObjectVersion",
          "s3:ReplicateDelete",
          "s3:ReplicateObject",
          "s3:UpdateObjectEncryption",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
      {
        Effect = "Deny"
        Action = [
          "s3:DeleteBucket",
          "s3:DeleteBucketPolicy",
          "s3:PutBucketPolicy",
          "s3:PutBucketVersioning",
          "s3:PutEncryptionConfiguration",
          "s3:PutLifecycleConfiguration",
          "s3:PutReplicationConfiguration",
        ]
        Resource = [
          "arn:aws:s3:::bucket",
          "arn:aws:s3:::roots",
        ]
      },
      {
        Effect   = "Deny"
        Action   = ["s3:PutObject"]
        Resource = ["arn:aws:s3:::roots/s3fence/bucket/.s3fence/profile.json"]
      },
      {
        Effect = "Deny"
        Action = ["s3:DeleteObject"]
        Resource = [
          "arn:aws:s3:::bucket/.s3fence/c*",
          "arn:aws:s3:::bucket/.s3fence/i*",
          "arn:aws:s3:::bucket/.s3fence/p*",
          "arn:aws:s3:::bucket/.s3fence/sc*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
      {
        Effect = "Allow"
        Action = [
          "dynamodb:GetItem",
          "dynamodb:Query",
          "dynamodb:UpdateItem",
        ]
        Resource = ["arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"]
        Condition = {
          "ForAllValues:StringEquals" = {
            "dynamodb:LeadingKeys" = [
              "nightly",
              "nightly/report",
            ]
          }
          Null = {
            "dynamodb:LeadingKeys" = "false"
          }
        }
      },
      {
        Effect   = "Allow"
        Action   = ["dynamodb:DescribeTable"]
        Resource = ["arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"]
      },
      {
        Effect   = "Deny"
        Action   = ["dynamodb:UpdateItem"]
        Resource = ["arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"]
        Condition = {
          "ForAnyValue:StringNotEquals" = {
            "dynamodb:LeadingKeys" = [
              "nightly",
              "nightly/report",
            ]
          }
        }
      },
      {
        Effect = "Deny"
        Action = [
          "dynamodb:BatchWriteItem",
          "dynamodb:BulkPutItems",
          "dynamodb:DeleteItem",
          "dynamodb:PartiQLDelete",
          "dynamodb:PartiQLInsert",
          "dynamodb:PartiQLUpdate",
          "dynamodb:PutItem",
          "dynamodb:DeleteResourcePolicy",
          "dynamodb:DeleteTable",
          "dynamodb:PutResourcePolicy",
          "dynamodb:UpdateTable",
          "dynamodb:UpdateTimeToLive",
          "dynamodb:CreateTable",
          "dynamodb:ImportTable",
          "dynamodb:RestoreTableFromAwsBackup",
          "dynamodb:RestoreTableFromBackup",
          "dynamodb:RestoreTableToPointInTime",
        ]
        Resource = ["arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"]
      },
    ]
  })
}

resource "aws_iam_policy" "s3fence_reader" {
  name = "s3fence-bucket-reader"
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Sid    = "Read"
        Effect = "Allow"
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
          "s3:GetObjectAnnotation",
          "s3:GetObjectVersionAnnotation",
          "s3:ListObjectAnnotations",
          "s3:ListObjectVersionAnnotations",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
        ]
      },
      {
        Sid    = "List"
        Effect = "Allow"
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::bucket"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
              ".s3fence/*",
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
            ]
          }
        }
      },
      {
        Sid    = "Settings"
        Effect = "Allow"
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
        ]
        Resource = ["arn:aws:s3:::bucket"]
      },
      {
        Sid    = "RootRead"
        Effect = "Allow"
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
        ]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
      {
        Sid    = "RootList"
        Effect = "Allow"
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::roots"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "s3fence/.s3fence/*",
              "s3fence/bucket/.s3fence/*",
            ]
          }
        }
      },
      {
        Sid    = "RootSettings"
        Effect = "Allow"
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
        ]
        Resource = ["arn:aws:s3:::roots"]
      },
      {
        Sid    = "DenyWrites"
        Effect = "Deny"
        Action = [
          "s3:DeleteObject",
          "s3:DeleteObjectVersion",
          "s3:ReplicateDelete",
          "s3:ReplicateObject",
          "s3:PutObject",
          "s3:UpdateObjectEncryption",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
    ]
  })
}

resource "aws_iam_policy" "s3fence_monitor" {
  name = "s3fence-bucket-monitor"
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Sid    = "Read"
        Effect = "Allow"
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
          "s3:GetObjectAnnotation",
          "s3:GetObjectVersionAnnotation",
          "s3:ListObjectAnnotations",
          "s3:ListObjectVersionAnnotations",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
        ]
      },
      {
        Sid    = "List"
        Effect = "Allow"
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::bucket"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
              ".s3fence/*",
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
            ]
          }
        }
      },
      {
        Sid    = "Settings"
        Effect = "Allow"
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
          "s3:ListBucketMultipartUploads",
          "s3:GetBucketPolicy",
          "s3:GetLifecycleConfiguration",
          "s3:GetReplicationConfiguration",
        ]
        Resource = ["arn:aws:s3:::bucket"]
      },
      {
        Sid    = "RootRead"
        Effect = "Allow"
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
        ]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
      {
        Sid    = "RootList"
        Effect = "Allow"
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::roots"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "s3fence/.s3fence/*",
              "s3fence/bucket/.s3fence/*",
            ]
          }
        }
      },
      {
        Sid    = "RootSettings"
        Effect = "Allow"
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
          "s3:ListBucketMultipartUploads",
          "s3:GetBucketPolicy",
          "s3:GetLifecycleConfiguration",
          "s3:GetReplicationConfiguration",
        ]
        Resource = ["arn:aws:s3:::roots"]
      },
      {
        Sid    = "DenyWrites"
        Effect = "Deny"
        Action = [
          "s3:DeleteObject",
          "s3:DeleteObjectVersion",
          "s3:ReplicateDelete",
          "s3:ReplicateObject",
          "s3:PutObject",
          "s3:UpdateObjectEncryption",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
      {
        Sid    = "MonitorTable"
        Effect = "Allow"
        Action = [
          "dynamodb:DescribeTable",
          "dynamodb:GetItem",
        ]
        Resource = ["arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"]
      },
      {
        Sid      = "MonitorKeys"
        Effect   = "Allow"
        Action   = ["dynamodb:Scan"]
        Resource = ["arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"]
        Condition = {
          "ForAllValues:StringEquals" = {
            "dynamodb:Attributes" = [
              "scope",
              "item",
            ]
          }
          StringEqualsIfExists = {
            "dynamodb:Select" = "SPECIFIC_ATTRIBUTES"
          }
        }
      },
    ]
  })
}

resource "aws_iam_policy" "s3fence_admin" {
  name = "s3fence-bucket-admin"
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Sid    = "Read"
        Effect = "Allow"
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
          "s3:GetObjectAnnotation",
          "s3:GetObjectVersionAnnotation",
          "s3:ListObjectAnnotations",
          "s3:ListObjectVersionAnnotations",
          "s3:GetObjectAcl",
          "s3:GetObjectVersionAcl",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
        ]
      },
      {
        Sid    = "List"
        Effect = "Allow"
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::bucket"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
              ".s3fence/*",
              "odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}",
            ]
          }
        }
      },
      {
        Sid    = "Settings"
        Effect = "Allow"
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
          "s3:GetBucketNotification",
        ]
        Resource = ["arn:aws:s3:::bucket"]
      },
      {
        Sid    = "RootRead"
        Effect = "Allow"
        Action = [
          "s3:GetObject",
          "s3:GetObjectTagging",
          "s3:GetObjectVersion",
          "s3:GetObjectVersionTagging",
        ]
        Resource = [
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
      {
        Sid    = "RootList"
        Effect = "Allow"
        Action = [
          "s3:ListBucket",
          "s3:ListBucketVersions",
        ]
        Resource = ["arn:aws:s3:::roots"]
        Condition = {
          StringLikeIfExists = {
            "s3:prefix" = [
              "s3fence/.s3fence/*",
              "s3fence/bucket/.s3fence/*",
            ]
          }
        }
      },
      {
        Sid    = "RootSettings"
        Effect = "Allow"
        Action = [
          "s3:GetBucketLocation",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
        ]
        Resource = ["arn:aws:s3:::roots"]
      },
      {
        Sid    = "AdminObjects"
        Effect = "Allow"
        Action = [
          "s3:DeleteObject",
          "s3:DeleteObjectVersion",
          "s3:AbortMultipartUpload",
          "s3:ListMultipartUploadParts",
          "s3:PutObject",
          "s3:PutObjectTagging",
        ]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
      },
      {
        Sid    = "AdminBuckets"
        Effect = "Allow"
        Action = [
          "s3:GetBucketPolicy",
          "s3:GetLifecycleConfiguration",
          "s3:GetReplicationConfiguration",
          "s3:ListBucketMultipartUploads",
        ]
        Resource = [
          "arn:aws:s3:::bucket",
          "arn:aws:s3:::roots",
        ]
      },
      {
        Sid    = "DenyUnconditionalWrites"
        Effect = "Deny"
        Action = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:if-match"      = "true"
            "s3:if-none-match" = "true"
          }
          BoolIfExists = {
            "s3:ObjectCreationOperation" = "true"
          }
        }
      },
      {
        Sid    = "DenyIfMatchAny"
        Effect = "Deny"
        Action = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          StringEquals = {
            "s3:if-match" = "*"
          }
        }
      },
      {
        Sid    = "DenyIfNoneMatchOne"
        Effect = "Deny"
        Action = ["s3:PutObject"]
        Resource = [
          "arn:aws:s3:::bucket/odd $${$}$${*}$${?} \\\"%%{x}$${$}{y}/*",
          "arn:aws:s3:::bucket/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/.s3fence/*",
          "arn:aws:s3:::roots/s3fence/bucket/.s3fence/*",
        ]
        Condition = {
          Null = {
            "s3:if-none-match" = "false"
          }
          StringNotEquals = {
            "s3:if-none-match" = "*"
          }
        }
      },
      {
        Sid    = "AdminTable"
        Effect = "Allow"
        Action = [
          "dynamodb:CreateTable",
          "dynamodb:DescribeTable",
          "dynamodb:GetItem",
          "dynamodb:Query",
          "dynamodb:UpdateItem",
          "dynamodb:DeleteItem",
          "dynamodb:PutItem",
          "dynamodb:Scan",
          "dynamodb:DescribeTimeToLive",
          "dynamodb:UpdateTimeToLive",
        ]
        Resource = ["arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence"]
      },
    ]
  })
}
