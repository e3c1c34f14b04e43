// Which documents are specs, and how sloth is run on one.
import { execFile } from "node:child_process";
import * as path from "node:path";
import * as vscode from "vscode";

export function isOverlay(document: vscode.TextDocument): boolean {
  return /\/sloth\.d\/[^/]+\.yaml$/.test(document.uri.path);
}

export function isSpec(document: vscode.TextDocument): boolean {
  if (document.uri.scheme !== "file" || document.languageId !== "yaml") return false;
  const text = document.getText();
  // Sloth, the SLO generator, uses the same file names.
  if (/^(version: *["']?prometheus\/|apiVersion: *["']?sloth\.slok\.dev)/m.test(text)) return false;
  return /[/.]sloth\.ya?ml$/.test(document.uri.path) || isOverlay(document) || /^apiVersion: *["']?sloth\.dev\//m.test(text);
}

/** The spec that the document is, or that it is an overlay of. */
export function baseFile(document: vscode.TextDocument): string {
  return isOverlay(document) ? path.resolve(document.fileName, "../../sloth.yaml") : document.fileName;
}

export interface Result {
  code: number;
  stdout: string;
  stderr: string;
}

/** The only place that starts a process. Rejects if sloth cannot be started or is aborted. */
export async function runSloth(document: vscode.TextDocument, args: string[], signal: AbortSignal): Promise<Result> {
  if (!vscode.workspace.isTrusted) throw new Error("A spec can run commands: trust this workspace first.");
  const file = baseFile(document);
  const overlay = isOverlay(document) ? [`--env=${path.parse(document.fileName).name}`] : [];
  const env = { ...process.env, NO_COLOR: "1", COLUMNS: "100" };
  const options = { cwd: path.dirname(file), env, signal, maxBuffer: 64 << 20 };
  return new Promise((resolve, reject) => {
    const child = execFile(program(document), [...args, `--file=${file}`, ...overlay], options, (error, stdout, stderr) => {
      const code = error ? error.code : 0;
      if (typeof code === "number") resolve({ code, stdout, stderr });
      else reject(new Error(`Cannot run sloth (${code ?? error?.signal}). Install it, or set sloth.path.`));
    });
    child.stdin?.end();
  });
}

function program(document: vscode.TextDocument): string {
  const setting = vscode.workspace.getConfiguration("sloth", document).get<string>("path") || "sloth";
  const folder = vscode.workspace.getWorkspaceFolder(document.uri);
  if (path.isAbsolute(setting) || path.basename(setting) === setting) return setting;
  if (!folder) throw new Error("sloth.path is relative, but this file is outside the workspace.");
  return path.resolve(folder.uri.fsPath, setting);
}
