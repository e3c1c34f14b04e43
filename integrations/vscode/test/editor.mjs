// Uses the installed extension as a person would. tests/integrations/test_vscode.py starts the editor and prepares the workspace.
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { after, afterEach, test } from "node:test";
import { chromium } from "playwright-core";

const { EDITOR_URL, PASSWORD, CHROMIUM, WORKSPACE } = process.env;
const browser = await chromium.launch({
  executablePath: CHROMIUM,
  args: ["--disable-gpu", "--disable-quic", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});
after(() => browser.close());
const page = await browser.newPage({ viewport: { width: 1280, height: 960 }, locale: "en-US" });
page.setDefaultTimeout(120_000);

let failed = false; // each step builds on the one before
afterEach((step) => page.screenshot({ path: `${WORKSPACE}/../${step.name.split(":")[0]}.png` }));
const step = (name, body) =>
  test(name, async (context) => {
    if (failed) return context.skip();
    failed = true;
    await body();
    failed = false;
  });

const find = (selector, hasText) => page.locator(selector, { hasText }).filter({ visible: true }).first();
const problem = (text) => find(".markers-panel .monaco-list-row", text).waitFor();
const lens = (text) => find(".codelens-decoration a", text);
const calls = () => (existsSync(`${WORKSPACE}/calls`) ? readFileSync(`${WORKSPACE}/calls`, "utf8") : "");
const open = (name) => find(".explorer-item", name).dblclick();

async function press(...keys) {
  for (const key of keys) await page.keyboard.press(key);
}

async function clearLastLine() {
  await find(".editor-instance .view-line", "kind").click();
  await press("Control+End", "Shift+Home", "Delete");
}

step("schema: checks the spec before the workspace is trusted", async () => {
  await page.request.post(`${EDITOR_URL}/login`, { form: { password: PASSWORD } });
  await page.goto(`${EDITOR_URL}/?folder=${encodeURIComponent(WORKSPACE)}`);
  await find(".monaco-button", "No, I don't trust").click();
  await open("sloth.yaml");
  await lens("Trust this workspace").waitFor();
  await press("Control+Shift+M");
  await problem("Property cuont is not allowed");
});

step("hover: shows the reference", async () => {
  await find(".view-line span span", /^distribution$/).click();
  await press("Control+K", "Control+I");
  await find(".monaco-hover", /Kubernetes distribution\..*Default: "kubeadm"/s).waitFor();
});

step("trust: sloth runs only afterwards", async () => {
  await press("Escape");
  await lens("Trust this workspace").click();
  assert.equal(calls(), "");
  await find(".workspace-trust-editor .monaco-button", /^Trust/).click();
  await page.getByText("You trust this folder", { exact: true }).waitFor();
  await find(".monaco-modal-editor-block .codicon-close").click();
  await problem(/Ln 18, Col 7.*did you mean `count`/s);
});

step("completion: inserts a field, and saving clears the problem", async () => {
  await clearLastLine();
  await page.keyboard.type("cou");
  await find(".suggest-widget .monaco-list-row.focused", /^count/).waitFor();
  await press("Enter", "4", "Escape", "Control+S");
  await find(".markers-panel", "No problems").waitFor();
});

step("plan: runs on a click only", async () => {
  assert.doesNotMatch(calls(), /^plan/m);
  await lens(/^sloth.plan$/).click();
  await lens("5 to create").waitFor();
  await find(".panel .view-line", /5.to.create/).waitFor();
  assert.match(readFileSync(`${WORKSPACE}/sloth.yaml`, "utf8"), /\n {6}count: 4$/);
});

step("edit: forgets the plan", async () => {
  await clearLastLine();
  await lens(/^sloth.plan$/).waitFor();
});

step("overlay: is validated with its base", async () => {
  await find(".explorer-item", "sloth.d").click();
  await open("prod.yaml");
  await find(".tab.active", "prod.yaml").waitFor();
  await press("Control+Shift+M");
  await problem(/config\/range.*Ln 2,/s);
});

step("missing: says that sloth cannot be run", async () => {
  writeFileSync(`${WORKSPACE}/.vscode/settings.json`, JSON.stringify({ "sloth.path": "./nowhere" }));
  await problem("Cannot run sloth (ENOENT)");
});
