import pytest

import s3fence


@pytest.mark.parametrize("url", ["s3://AKIA:wJalr/hunter2@b/p/", "s3:/AKIA:hunter2@b/p/", "AKIA:hunter2@b/p/"])
def test_an_error_omits_the_secret_of_a_url(url, tmp_path):
    with pytest.raises(s3fence.Error) as raised, s3fence.guard(url, local=tmp_path):
        pass
    assert "hunter2" not in str(raised.value)
