import"./index-dx0xCWMP.js";import{N as t}from"./NetworkDialog-BfGPBafK.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
