// Bundles the extension into one file, and collects the licenses of everything in it.
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { build } from "esbuild";

const { metafile } = await build({
  entryPoints: ["src/extension.ts"],
  outfile: "dist/extension.js",
  bundle: true,
  minify: true,
  platform: "node",
  mainFields: ["module", "main"], // jsonc-parser's UMD build cannot be bundled
  external: ["vscode"],
  metafile: true,
});

const packages = new Set(Object.keys(metafile.inputs).flatMap((file) => file.match(/.*node_modules\/(?:@[^/]+\/)?[^/]+/) ?? []));
const licenses = [...packages].sort().flatMap((folder) =>
  readdirSync(folder)
    .filter((name) => /^(license|third-?party)/i.test(name))
    .map((name) => `${folder}\n\n${readFileSync(`${folder}/${name}`, "utf8")}`),
);
writeFileSync("dist/licenses.txt", [readFileSync("../../LICENSE", "utf8"), ...licenses].join("\n\n"));
