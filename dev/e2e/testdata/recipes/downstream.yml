trigger-deploy:
  stage: deploy
  variables:
    BUILD: $CI_PIPELINE_IID
  trigger: team/deploy
