// The Problems view: `sloth validate` for saved files in a trusted workspace, otherwise the schema.
import { setTimeout } from "node:timers/promises";
import * as vscode from "vscode";
import { schemaProblems } from "./language";
import { isOverlay, isSpec, runSloth } from "./spec";

const TYPING_PAUSE_MS = 250;

/** See sloth/ui/envelope.schema.json. */
interface Envelope {
  warnings: string[];
  errors: { code: string; summary: string; where: string; hint: string }[];
}

export class Problems implements vscode.Disposable {
  private readonly shown = vscode.languages.createDiagnosticCollection("sloth");
  private readonly running = new Map<vscode.TextDocument, AbortController>();

  async check(document: vscode.TextDocument): Promise<void> {
    if (!isSpec(document)) return this.forget(document);
    this.running.get(document)?.abort();
    const run = new AbortController();
    this.running.set(document, run);
    await setTimeout(TYPING_PAUSE_MS);
    if (run.signal.aborted) return;
    const found = await find(document, run.signal);
    if (!run.signal.aborted) this.shown.set(document.uri, found);
  }

  forget(document: vscode.TextDocument): void {
    this.running.get(document)?.abort();
    if (this.running.delete(document)) this.shown.delete(document.uri);
  }

  dispose(): void {
    this.running.forEach((run) => run.abort());
    this.shown.dispose();
  }
}

async function find(document: vscode.TextDocument, signal: AbortSignal): Promise<vscode.Diagnostic[]> {
  const bySchema = async () => (isOverlay(document) ? [] : schemaProblems(document)); // an overlay alone is incomplete
  if (document.isDirty || !vscode.workspace.isTrusted) return bySchema();
  const { Error: error, Warning: warning } = vscode.DiagnosticSeverity;
  try {
    const { errors, warnings }: Envelope = JSON.parse((await runSloth(document, ["validate", "--output=json"], signal)).stdout);
    return [
      ...errors.map(({ where, summary, hint, code }) =>
        Object.assign(located(document, `${where && `${where}: `}${summary}\n${hint}`, error), { code }),
      ),
      ...warnings.map((text) => located(document, text, warning)),
    ];
  } catch (failure) {
    const text = failure instanceof SyntaxError ? "sloth validate printed no JSON. Check sloth.path." : (failure as Error).message;
    return [located(document, text, warning), ...(await bySchema())];
  }
}

/** `FILE:LINE:COLUMN: TEXT` goes to its place in this document; anything else to the first line, whole. */
function located(document: vscode.TextDocument, text: string, severity: vscode.DiagnosticSeverity): vscode.Diagnostic {
  const place = text.startsWith(document.fileName) && text.slice(document.fileName.length).match(/^:(\d+):(\d+): (.*)/s);
  const start = document.validatePosition(new vscode.Position(place ? +place[1] - 1 : 0, place ? +place[2] - 1 : 0));
  const range = document.getWordRangeAtPosition(start, /[^\s:,{}[\]]+/) ?? document.lineAt(start).range;
  return Object.assign(new vscode.Diagnostic(range, place ? place[3] : text, severity), { source: "sloth" });
}
