package publish

const MaxManifest = maxManifest
