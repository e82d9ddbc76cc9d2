provider "aws" {
  region = "eu-west-1"
  endpoints {
    s3 = "https://s3.eu-west-1.amazonaws.com"
  }
}
