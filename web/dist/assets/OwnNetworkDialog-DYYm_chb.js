import"./index-Cf0yvRuL.js";import{N as t}from"./NetworkDialog-Cvh6-nG3.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
