terraform {
  backend "s3" {
    bucket = "bucket"
    key    = "state/terraform.tfstate"
    region = "eu-west-1"

    use_lockfile                = true
    use_path_style              = true
    skip_credentials_validation = true # with --only-s3: STS does not know the run's credentials
    skip_requesting_account_id  = true
  }
}
