package awsenv

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestStoreName(t *testing.T) {
	seen := make(map[string]string)
	for _, spellings := range [][]string{
		{"http://127.0.0.1:9000", "http://localhost:9000/", "HTTP://LocalHost:9000", "http://[::1]:9000", "http://0.0.0.0:9000"},
		{"http://127.0.0.1:9001"},
		{"http://127.0.0.2:9000"},
		{"https://minio.example", "https://MinIO.example:443/", "https://minio.example.", "http://minio.example:80"},
		{"https://minio.example/replica", "https://minio.example/replica/"},
		{"https://minio.example:80"},
		{"aws", "https://s3.amazonaws.com", "https://s3.eu-west-1.amazonaws.com:443/"},
		{"minio.example"},
	} {
		name := storeName(spellings[0])
		if other, ok := seen[name]; ok {
			t.Errorf("%s is taken for %s", spellings[0], other)
		}
		seen[name] = spellings[0]
		for _, s := range spellings {
			if storeName(s) != name {
				t.Errorf("%s is not taken for %s", s, spellings[0])
			}
		}
	}
}

// In the cases, MARK is the line that marks the profile b. A file that is wanted as "" is not copied.
func TestMarkOtherStores(t *testing.T) {
	const other = "endpoint_url = http://other\n"
	for name, tt := range map[string]struct{ config, credentials, appID, wantConfig, wantCredentials string }{
		"no other store": {
			config: "[profile b]\nendpoint_url = 'http://ours/' # main\n# " + other + "sts =\n  " + other + "[profile c]\nregion = x\n", appID: "job",
		},
		"the gateway":     {config: "[profile b]\nendpoint_url = http://localhost:9443\n"},
		"our own profile": {config: "[default]\n" + other},
		"keys stay":       {config: "[profile b]\n" + other, credentials: "[b]\nk = v\n", wantConfig: "[profile b]\nMARK" + other},
		"byte order mark": {config: "\ufeff[profile b]\r\n" + other, wantConfig: "\ufeff[profile b]\r\nMARK" + other},
		"indented":        {config: "[ profile\t'b' ] # c\n; c\n  " + other, wantConfig: "[ profile\t'b' ] # c\n; c\n  MARK  " + other},
		"plugin":          {config: "[profile b]\ns3 = ; c\n\t" + other, wantConfig: "[profile b]\nMARKs3 = ; c\n\t" + other},
		"no last newline": {config: "[profile b]", credentials: "[b]\n" + other, wantConfig: "[profile b]\nMARK"},
		"empty section":   {config: "[profile b]\n [default]\n", credentials: "[b]\n" + other, wantConfig: "[profile b]\n MARK [default]\n"},
		"not a profile":   {config: "[b]\nk = v\n", credentials: "[b]\naws_secret_access_key = S\n" + other, wantConfig: "[b]\nk = v\n\n[profile b]\nMARK" + other},
		"a plugin's key beside the SDKs'": {
			config: "[profile b]\n" + other + "s3 =\n  endpoint_url = http://ours\n", wantConfig: "[profile b]\nMARK" + other + "s3 =\n  endpoint_url = http://ours\n",
		},
		"our S3 among other services": {
			config: "[profile b]\nservices = s\n" + other + "[services s]\ns3 =\n  endpoint_url = http://ours\n",
		},
		"ids in both files": {
			config: "[profile b]\nsdk_ua_app_id = x\n" + other, credentials: "[b]\nSDK_UA_APP_ID=y\n",
			wantConfig: "[profile b]\nMARK" + other, wantCredentials: "[b]\n",
		},
		"id in the variable": {
			config: "[profile b]\n" + other, appID: "job", wantConfig: "[profile b]\nMARK" + other + "\n[default]\n\nsdk_ua_app_id = job\n",
		},
		"a surrounding run's mark": {config: "[profile b]\nMARKendpoint_url = http://ours\n", wantConfig: "[profile b]\nendpoint_url = http://ours\n"},
	} {
		t.Run(name, func(t *testing.T) {
			fill := strings.NewReplacer("MARK", appIDKey+" = "+markOf("b")+"\n").Replace
			home := t.TempDir()
			copies := t.TempDir()
			env := Env{appIDVariable + "=" + tt.appID}
			for variable, text := range map[string]string{configVariable: tt.config, credentialsVariable: tt.credentials} {
				if err := env.substitute(variable, home, fill(text)); err != nil {
					t.Fatal(err)
				}
			}
			others, err := markOtherStores(&env, Options{Store: "http://ours", URL: "http://127.0.0.1:9443", Dir: copies})
			if err != nil {
				t.Fatal(err)
			}
			for variable, want := range map[string]string{configVariable: tt.wantConfig, credentialsVariable: tt.wantCredentials} {
				var got []byte
				if filepath.Dir(env.Get(variable)) == copies {
					got, _ = os.ReadFile(env.Get(variable))
				}
				if string(got) != fill(want) {
					t.Errorf("%s is %q, want %q", variable, got, fill(want))
				}
			}
			marked := strings.Contains(tt.wantConfig+tt.wantCredentials, "MARK")
			if err := CheckProfile(env, "b"); (err != nil) != marked || (others.byMark[markOf("b")] != nil) != marked {
				t.Errorf("refused: %v, and at the gateway %v", err, others.byMark)
			}
			if got := env.Get(appIDVariable); (marked && got != "") || (!marked && got != tt.appID) {
				t.Errorf("the variable is %q", got)
			}
		})
	}
}

func TestVariableInAFileName(t *testing.T) {
	dir := t.TempDir()
	if got := configFileName(Env{configVariable + "=${DIR}/config", "DIR=" + dir}, configVariable); got != dir+"/config" {
		t.Error(got)
	}
}

// Files that can't be read fail no job.
func TestMarkOtherStoresWithoutFiles(t *testing.T) {
	dir := t.TempDir()
	env := Env{configVariable + "=" + dir, credentialsVariable + "=" + filepath.Join(dir, "missing")}
	if _, err := markOtherStores(&env, Options{Dir: dir}); err != nil || env.Get(configVariable) != dir {
		t.Errorf("%v, %v", env, err)
	}
}

func TestRefusalHasNoPassword(t *testing.T) {
	if got := refusalOf("b", "https://user:sec/ret@other/"); !strings.Contains(got, "--endpoint-url https://other/") {
		t.Error(got)
	}
}
